# Defines the mirror mirror1. For another mirror, replace every occurrence of mirror1 with its name.
# See docs/guides/kubernetes.md for creating the Secret and ConfigMaps.
# Its app label differs from the nodes', so that selectors for the nodes don't match it.

apiVersion: v1
kind: Service
metadata:
  name: mirror1
  labels: {app: gossip-price-mirror, metrics-job: gossip-price-mirror}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # the health checks and metrics matter most while the mirror isn't ready
  selector: {app: gossip-price-mirror, mirror: mirror1}
  ports:
    - {name: api, port: 9000}
    - {name: metrics, port: 9100}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: mirror1
  labels: {app: gossip-price-mirror}
spec:
  replicas: 1 # never scale up: one mirror's cursors and event IDs don't work on another
  serviceName: mirror1
  podManagementPolicy: Parallel # lets an update replace a pod that isn't ready
  selector:
    matchLabels: {app: gossip-price-mirror, mirror: mirror1}
  template:
    metadata:
      labels: {app: gossip-price-mirror, mirror: mirror1}
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: mirror
          image: gossip-price:local
          args:
            - mirror
            - --follow
            - --from=http://prices:9000 # for a network that others run, repeat this flag for three operators' nodes
            - --signers=/etc/gossip-price/roster.txt
            - --network=$(GP_NETWORK)
          envFrom:
            - configMapRef: {name: network}
            - secretRef: {name: mirror1}
          env:
            - {name: GP_APIADDR, value: "0.0.0.0:9000"}
            - {name: GP_METRICSADDR, value: "0.0.0.0:9100"}
          ports:
            - {name: api, containerPort: 9000}
            - {name: metrics, containerPort: 9100}
          livenessProbe:
            httpGet: {path: /healthz, port: api}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: api}
            timeoutSeconds: 5
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data} # keeps the bookmarks, and the SQLite file if you use one
            - {name: roster, mountPath: /etc/gossip-price, readOnly: true}
      volumes:
        - name: roster
          configMap: {name: roster}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}

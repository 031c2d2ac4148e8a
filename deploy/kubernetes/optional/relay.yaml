# Defines the relay relay1. For another relay, replace every occurrence of relay1 with its name.
# See docs/guides/kubernetes.md for creating the Secrets and ConfigMaps.
# Its app label differs from the nodes', so that selectors for the nodes don't match it.

apiVersion: v1
kind: Service
metadata:
  name: relay1
  labels: {app: gossip-price-relay, metrics-job: gossip-price-relay}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # the health checks and metrics matter most while the relay isn't ready
  selector: {app: gossip-price-relay, relay: relay1}
  ports:
    - {name: api, port: 9000}
    - {name: metrics, port: 9100}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: relay1
  labels: {app: gossip-price-relay}
spec:
  replicas: 1 # never scale up: two pods with the same key would replace each other's transactions
  serviceName: relay1
  podManagementPolicy: Parallel # lets an update replace a pod that isn't ready
  selector:
    matchLabels: {app: gossip-price-relay, relay: relay1}
  template:
    metadata:
      labels: {app: gossip-price-relay, relay: relay1}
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
        - name: relay
          image: gossip-price:local
          args: [relay]
          envFrom:
            - configMapRef: {name: network}
            - secretRef: {name: relay1}
          env:
            - {name: GP_SIGNERS, value: /etc/gossip-price/roster.txt}
            # The key is in a Secret, because the image has no tools to back up a key that the relay generated.
            - {name: GP_RELAYKEYFILE, value: /secrets/relay.key}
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
            - {name: data, mountPath: /data} # keeps the day's total for GP_RELAYMAXSPEND
            - {name: secrets, mountPath: /secrets, readOnly: true}
            - {name: roster, mountPath: /etc/gossip-price, readOnly: true}
      volumes:
        - name: secrets
          secret: {secretName: relay1-key, defaultMode: 0400}
        - name: roster
          configMap: {name: roster}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}

# Runs `gossip-price migrate` once. See docs/guides/kubernetes.md for creating the Secret.
# Use `kubectl create`, not `apply`. A Job can't be changed or run again, so each run gets a new name.

apiVersion: batch/v1
kind: Job
metadata:
  generateName: migrate-
  labels: {app: gossip-price-migrate}
spec:
  backoffLimit: 0 # migrate retries by itself while the table is in use
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels: {app: gossip-price-migrate} # not the nodes' label, because this pod never stays ready
    spec:
      restartPolicy: Never
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: migrate
          image: gossip-price:local
          args: [migrate]
          envFrom:
            - secretRef: {name: migrate}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: roster, mountPath: /etc/gossip-price, readOnly: true} # for ca.pem
      volumes:
        - name: roster
          configMap: {name: roster}

# Three masters and their replicas: kubectl apply -f tools/deploy/kubernetes/cairn.yml
#
# This file is for a trial. The Helm chart adds passwords, TLS, zones, backups and scaling: see docs/kubernetes.md.
#
# No registry has the image. Build it (docker build -t cairn:0.9.0 .) and load it into the cluster's machines, for example with
# `kind load docker-image` or `minikube image load`; or push it to your own registry and change both `image:` lines.
#
# Each pod announces its name in the headless service, so the pods find each other again even if all addresses change together.
# The job makes the cluster, with the copies of a shard on different machines. A pod that has lost its volume joins again by itself.
# If you add requirepass and masterauth, also put the password into the key `password` of a Secret `cairn`, for the job.
apiVersion: v1
kind: ConfigMap
metadata:
  name: cairn
data:
  node.conf: |
    cluster-enabled yes
    cluster-seeds cairn
    cluster-repair yes
    cluster-repair-copies 2
    cluster-allow-replica-migration no
    dir /data
    protected-mode no
    metrics-port 9121
    metrics-bind *
    shutdown-on-sigterm failover
---
apiVersion: v1
kind: Service
metadata:
  name: cairn
  labels: {app: cairn}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: cairn}
  ports:
    - {name: client, port: 6379}
    - {name: bus, port: 16379}
    - {name: metrics, port: 9121}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cairn
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: cairn}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cairn
spec:
  serviceName: cairn
  replicas: 6
  podManagementPolicy: Parallel
  # A rolling update stops one pod at a time. A master hands over to its replica first (shutdown-on-sigterm above).
  minReadySeconds: 10
  selector: {matchLabels: {app: cairn}}
  template:
    metadata:
      labels: {app: cairn}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9121"}
    spec:
      terminationGracePeriodSeconds: 120
      securityContext: {runAsUser: 999, runAsGroup: 999, fsGroup: 999, runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: cairn}}
      containers:
        - name: cairn
          image: cairn:0.9.0
          imagePullPolicy: IfNotPresent
          args: [/config/node.conf, --cluster-announce-hostname, "$(POD_NAME).cairn", --availability-zone, "$(MACHINE)"]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          ports: [{containerPort: 6379}, {containerPort: 16379}, {containerPort: 9121}]
          # The health checks need no password, and answer during a long recovery too.
          livenessProbe: {httpGet: {path: /health/live, port: 9121}, periodSeconds: 10, timeoutSeconds: 10, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /health/ready, port: 9121}, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 2}
          resources:
            requests: {cpu: "1", memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: settings, mountPath: /config}
      volumes:
        - {name: settings, configMap: {name: cairn}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 20Gi}}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: cairn-setup
spec:
  # A job cannot be changed, so it must be gone before this file is applied with another image. It leaves a complete cluster alone.
  ttlSecondsAfterFinished: 0
  backoffLimit: 20
  template:
    spec:
      restartPolicy: OnFailure
      securityContext: {runAsUser: 999, runAsGroup: 999, runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: create
          image: cairn:0.9.0
          imagePullPolicy: IfNotPresent
          command: [cairn-cluster, create, "cairn-0.cairn:6379", "cairn-1.cairn:6379", "cairn-2.cairn:6379", "cairn-3.cairn:6379",
                    "cairn-4.cairn:6379", "cairn-5.cairn:6379"]
          env: [{name: REDISCLI_AUTH, valueFrom: {secretKeyRef: {name: cairn, key: password, optional: true}}}]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}

# Three nodes of the example `jobs`: see ../guides/deployment.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: jobs
data:
  RAFTBARE_PEERS: jobs-0.jobs:7100,jobs-1.jobs:7100,jobs-2.jobs:7100
  # A subdirectory, so that it belongs to the node's user and you can move it aside.
  RAFTBARE_DATA_DIR: /data/jobs
  # In an IPv6 cluster, use [::] for both addresses, and put the values in quotes.
  RAFTBARE_LISTEN: 0.0.0.0:7100
  RAFTBARE_HTTP: 0.0.0.0:7180
  # The nodes have no TLS. The NetworkPolicy below protects them.
  RAFTBARE_TRUSTED_NETWORK: "true"
---
apiVersion: v1
kind: Service
metadata:
  name: jobs
spec:
  clusterIP: None
  # Nodes become ready only after they have found each other.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: jobs
  ports:
    - { name: raft, port: 7100 }
    - { name: http, port: 7180 }
---
# Only the nodes, and pods of this namespace with the label `jobs-client: "true"`, reach the state.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: jobs
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: jobs
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: raft }]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: jobs
        - podSelector:
            matchLabels:
              jobs-client: "true"
    # Probes and metrics show no state.
    - ports: [{ port: http }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: jobs
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: jobs
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: jobs
spec:
  serviceName: jobs
  replicas: 3
  # The first pod cannot become ready alone. A rollout then ignores pods with lower ordinals: see the policy below.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  selector:
    matchLabels:
      app.kubernetes.io/name: jobs
  template:
    metadata:
      labels:
        app.kubernetes.io/name: jobs
    spec:
      # The node gives up its graceful shutdown after 20 seconds.
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      enableServiceLinks: false
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: jobs
      securityContext:
        runAsNonRoot: true
        runAsUser: 10000
        runAsGroup: 10000
        fsGroup: 10000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: jobs
          image: jobs:1.0.0 # Replace this with your image.
          command: [/usr/local/bin/job-queue, serve]
          envFrom:
            - configMapRef: { name: jobs }
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - name: RAFTBARE_ADDRESS
              value: $(POD_NAME).jobs:7100
          ports:
            - { name: raft, containerPort: 7100 }
            - { name: http, containerPort: 7180 }
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          # Ten minutes. This must exceed your slowest command, or all pods restart at that command forever.
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 60
          # A node needs up to three times the memory of its state, plus 100 MB. Set no CPU limit: throttling causes elections.
          resources:
            requests: { cpu: 500m, memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
---
# A rollout ignores the disruption budget. This policy keeps it from deleting a ready pod while another pod is not ready.
# Scaling down, evictions and your own `kubectl delete` are not affected. Both objects are cluster-wide.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: jobs-rollout
spec:
  paramKind: { apiVersion: apps/v1, kind: StatefulSet }
  matchConstraints:
    objectSelector:
      matchLabels:
        app.kubernetes.io/name: jobs
    resourceRules:
      - { apiGroups: [""], apiVersions: [v1], operations: [DELETE], resources: [pods] }
  matchConditions:
    - name: by-the-controller
      expression: >-
        request.userInfo.username in
        ['system:serviceaccount:kube-system:statefulset-controller', 'system:kube-controller-manager']
  variables:
    - name: isReady
      expression: oldObject.status.?conditions.orValue([]).exists(it, it.type == 'Ready' && it.status == 'True')
    - name: isSurplus
      expression: int(oldObject.metadata.labels['apps.kubernetes.io/pod-index']) >= params.spec.replicas
  validations:
    - expression: >-
        !variables.isReady || variables.isSurplus || params.status.?readyReplicas.orValue(0) >= params.spec.replicas
      message: the rollout waits until all pods are ready, because stopping this pod could lose the quorum
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: jobs-rollout
spec:
  policyName: jobs-rollout
  # The StatefulSet in the namespace of the pod.
  paramRef: { name: jobs, parameterNotFoundAction: Allow }
  validationActions: [Deny]

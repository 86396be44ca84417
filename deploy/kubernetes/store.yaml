# You can edit your copy of this file; see deploy/kubernetes/README.md.
# In the repository it is generated from deploy/helm; see tests/containers/doc.go.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: store, namespace: "flotilla"}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: store}
---
apiVersion: v1
kind: Service
metadata: {name: store, namespace: "flotilla"}
spec:
  clusterIP: None
  # A pod becomes ready only after the others have reached it by its name.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: store}
  ports:
    - {name: client, port: 20160}
    - {name: status, port: 20180}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: store, namespace: "flotilla"}
spec:
  replicas: 3
  serviceName: store
  # The first pod cannot become ready alone.
  podManagementPolicy: Parallel
  # A rolling update would delete a healthy pod while another is down, so a rollout replaces the pods.
  # The null removes the default that Kubernetes has added to a StatefulSet with rolling updates.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  # A rollout waits this long after each pod, until DNS caches have dropped its old address.
  minReadySeconds: 35
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: store}
  template:
    metadata:
      labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: store}
    spec:
      automountServiceAccountToken: false
      # A service named flotilla-... would add variables that look like settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          # A pod must return to the zone of its volume, even if a zone with fewer pods has appeared since.
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: store}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - {key: topology.kubernetes.io/zone, operator: Exists}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: store}
      containers:
        - name: store
          image: "localhost/flotilla:dev"
          resources:
            requests: {cpu: "1", memory: 4Gi}
            limits: {memory: 4Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args:
            - store
            - --data-dir=/var/lib/flotilla/store
            - --addr=0.0.0.0:20160
            - --advertise-addr=$(POD).store.flotilla.svc:20160
            - --status-addr=0.0.0.0:20180
            - --labels=zone=$(ZONE)
            - --set=storage.memory-limit=2GiB # half of the container's, which includes the page cache
          envFrom:
            - configMapRef: {name: common}
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            # Kubernetes copies this label from the node since 1.35. Before that it is empty.
            - name: ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            # The probes and kubectl exec use these files too.
            - {name: FLOTILLA_SECURITY_CA_PATH, value: /etc/flotilla/store/ca.pem}
            - {name: FLOTILLA_SECURITY_CERT_PATH, value: /etc/flotilla/store/cert.pem}
            - {name: FLOTILLA_SECURITY_KEY_PATH, value: /etc/flotilla/store/key.pem}
          ports:
            - {name: client, containerPort: 20160}
            - {name: status, containerPort: 20180}
          readinessProbe:
            exec:
              command: [flotilla, ready, store, --timeout=4s]
            periodSeconds: 5
            timeoutSeconds: 5
          # This passes while the server waits for others, so it needs no startup probe.
          livenessProbe:
            exec:
              command: [flotilla, ready, store, --live]
            periodSeconds: 20
            timeoutSeconds: 15
            failureThreshold: 6
          volumeMounts:
            - {name: data, mountPath: /var/lib/flotilla}
            - {name: store-tls, mountPath: /etc/flotilla/store, readOnly: true}
      volumes:
        - name: store-tls
          secret:
            secretName: store-tls
            defaultMode: 288 # 0440, because Flotilla rejects a key that every user can read
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}

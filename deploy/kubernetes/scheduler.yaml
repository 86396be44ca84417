# You can edit your copy of this file; see deploy/kubernetes/README.md.
# In the repository it is generated from deploy/helm; see tests/containers/doc.go.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: scheduler, namespace: "flotilla"}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: scheduler}
---
apiVersion: v1
kind: Service
metadata: {name: scheduler, namespace: "flotilla"}
spec:
  clusterIP: None
  # A pod becomes ready only after the others have reached it by its name.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: scheduler}
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
    - {name: status, port: 2381}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: scheduler, namespace: "flotilla"}
spec:
  replicas: 3
  serviceName: scheduler
  # The first pod cannot become ready alone.
  podManagementPolicy: Parallel
  # A rolling update would delete a healthy pod while another is down, so a rollout replaces the pods.
  # The null removes the default that Kubernetes has added to a StatefulSet with rolling updates.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  # A rollout waits this long after each pod, until DNS caches have dropped its old address.
  minReadySeconds: 35
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: scheduler}
  template:
    metadata:
      labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: scheduler}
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
            matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: scheduler}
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
                matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: scheduler}
      containers:
        - name: scheduler
          image: "localhost/flotilla:dev"
          resources:
            requests: {cpu: "500m", memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args:
            - scheduler
            - --name=$(POD)
            - --data-dir=/var/lib/flotilla/scheduler
            - --client-urls=https://0.0.0.0:2379
            - --advertise-client-urls=https://$(POD).scheduler.flotilla.svc:2379
            - --peer-urls=https://0.0.0.0:2380
            - --advertise-peer-urls=https://$(POD).scheduler.flotilla.svc:2380
            - "--initial-cluster=\
              scheduler-0=https://scheduler-0.scheduler.flotilla.svc:2380,\
              scheduler-1=https://scheduler-1.scheduler.flotilla.svc:2380,\
              scheduler-2=https://scheduler-2.scheduler.flotilla.svc:2380"
            - --status-addr=0.0.0.0:2381
            - --set=replication.location-labels=zone
          envFrom:
            - configMapRef: {name: common}
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            # An older image ignores the next two variables, but would reject flags.
            - {name: FLOTILLA_CLUSTER_NAME, value: "flotilla"}
            - name: FLOTILLA_ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            # The probes and kubectl exec use these files too.
            - {name: FLOTILLA_SECURITY_CA_PATH, value: /etc/flotilla/$(POD)/ca.pem}
            - {name: FLOTILLA_SECURITY_CERT_PATH, value: /etc/flotilla/$(POD)/cert.pem}
            - {name: FLOTILLA_SECURITY_KEY_PATH, value: /etc/flotilla/$(POD)/key.pem}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: status, containerPort: 2381}
          readinessProbe:
            exec:
              command: [flotilla, ready, scheduler, --timeout=4s]
            periodSeconds: 5
            timeoutSeconds: 5
          # This passes while the server waits for others, so it needs no startup probe.
          livenessProbe:
            exec:
              command: [flotilla, ready, scheduler, --live]
            periodSeconds: 20
            timeoutSeconds: 15
            failureThreshold: 6
          volumeMounts:
            - {name: data, mountPath: /var/lib/flotilla}
            - {name: scheduler-0-tls, mountPath: /etc/flotilla/scheduler-0, readOnly: true}
            - {name: scheduler-1-tls, mountPath: /etc/flotilla/scheduler-1, readOnly: true}
            - {name: scheduler-2-tls, mountPath: /etc/flotilla/scheduler-2, readOnly: true}
      # Each member has its own certificate, so an outdated DNS record cannot lead to another member.
      volumes:
        - name: scheduler-0-tls
          secret:
            secretName: scheduler-0-tls
            defaultMode: 288 # 0440, because Flotilla rejects a key that every user can read
        - name: scheduler-1-tls
          secret:
            secretName: scheduler-1-tls
            defaultMode: 288 # 0440, because Flotilla rejects a key that every user can read
        - name: scheduler-2-tls
          secret:
            secretName: scheduler-2-tls
            defaultMode: 288 # 0440, because Flotilla rejects a key that every user can read
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}

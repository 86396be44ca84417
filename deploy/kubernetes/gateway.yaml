# You can edit your copy of this file; see deploy/kubernetes/README.md.
# In the repository it is generated from deploy/helm; see tests/containers/doc.go.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: gateway, namespace: "flotilla"}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: gateway}
---
apiVersion: v1
kind: Service
metadata: {name: gateway, namespace: "flotilla"}
spec:
  selector: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: gateway}
  ports:
    - {name: https, port: 8379}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: gateway, namespace: "flotilla"}
spec:
  replicas: 2
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: gateway}
  template:
    metadata:
      labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: gateway}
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
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: gateway}
      containers:
        - name: gateway
          image: "localhost/flotilla:dev"
          resources:
            requests: {cpu: "500m", memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args:
            - gateway
            - --addr=0.0.0.0:8379
          envFrom:
            - configMapRef: {name: common}
          env:
            # The probes and kubectl exec use these files too.
            - {name: FLOTILLA_SECURITY_CA_PATH, value: /etc/flotilla/gateway/ca.pem}
            - {name: FLOTILLA_SECURITY_CERT_PATH, value: /etc/flotilla/gateway/cert.pem}
            - {name: FLOTILLA_SECURITY_KEY_PATH, value: /etc/flotilla/gateway/key.pem}
          ports:
            - {name: https, containerPort: 8379}
          readinessProbe:
            exec:
              command: [flotilla, ready, gateway, --timeout=4s]
            periodSeconds: 5
            timeoutSeconds: 5
          # This passes while the server waits for others, so it needs no startup probe.
          livenessProbe:
            exec:
              command: [flotilla, ready, gateway, --live]
            periodSeconds: 20
            timeoutSeconds: 15
            failureThreshold: 6
          # The gateway keeps serving until the service has stopped sending connections to it.
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          volumeMounts:
            - {name: gateway-tls, mountPath: /etc/flotilla/gateway, readOnly: true}
            # Snapshots of etcd's API are prepared here.
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: gateway-tls
          secret:
            secretName: gateway-tls
            defaultMode: 288 # 0440, because Flotilla rejects a key that every user can read
        - {name: tmp, emptyDir: {}}

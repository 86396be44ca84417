# You can edit your copy of this file; see deploy/kubernetes/README.md.
# In the repository it is generated from deploy/helm; see tests/containers/doc.go.
apiVersion: v1
kind: Namespace
metadata:
  name: flotilla
  labels:
    pod-security.kubernetes.io/enforce: restricted
---
# The settings that all servers share.
apiVersion: v1
kind: ConfigMap
metadata: {name: common, namespace: "flotilla"}
data:
  FLOTILLA_SCHEDULER: scheduler-0.scheduler.flotilla.svc:2379,scheduler-1.scheduler.flotilla.svc:2379,scheduler-2.scheduler.flotilla.svc:2379
  # With this name, schedulers accept each other without looking up the caller's address.
  FLOTILLA_SECURITY_CERT_SCHEDULER_CN: scheduler
  FLOTILLA_SECURITY_CERT_PEER_CN: store
  FLOTILLA_SECURITY_CERT_GATEWAY_CN: gateway
  FLOTILLA_SECURITY_CERT_ADMIN_CN: admin

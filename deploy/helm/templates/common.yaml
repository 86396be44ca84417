# The settings that all servers share.
apiVersion: v1
kind: ConfigMap
metadata: {name: common, namespace: {{ quote .Release.Namespace }}}
data:
  FLOTILLA_SCHEDULER: {{ include "flotilla.schedulers" . }}
  # With this name, schedulers accept each other without looking up the caller's address.
  FLOTILLA_SECURITY_CERT_SCHEDULER_CN: scheduler
  FLOTILLA_SECURITY_CERT_PEER_CN: store
  FLOTILLA_SECURITY_CERT_GATEWAY_CN: gateway
  FLOTILLA_SECURITY_CERT_ADMIN_CN: admin

{{- if .Values.certManager.issuerRef }}
{{- /* Each entry has the role, which is the common name, and the host within the namespace. */}}
{{- $all := dict "store" (list "store" "*.store") "gateway" (list "gateway" "gateway") "admin" (list "admin" "") }}
{{- range list "scheduler-0" "scheduler-1" "scheduler-2" }}
  {{- $_ := set $all . (list "scheduler" (print . ".scheduler")) }}
{{- end }}
{{- if or .Values.backup.url .Values.backup.claim }}
  {{- $_ := set $all "backup" (list "backup" "") }}
{{- end }}

{{- range $name, $entry := $all }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: {{ $name }}, namespace: {{ quote $.Release.Namespace }}}
spec:
  secretName: {{ $name }}-tls
  issuerRef: {{ toJson $.Values.certManager.issuerRef }}
  commonName: {{ first $entry }}
  privateKey: {algorithm: ECDSA}
  {{- with last $entry }}
  # A server also calls the others with its certificate.
  usages: [digital signature, server auth, client auth]
  dnsNames:
    - "{{ . }}.{{ $.Release.Namespace }}.svc"
    - "{{ . }}.{{ $.Release.Namespace }}.svc.cluster.local"
    - localhost
    {{- if eq $name "gateway" }}
    {{- range $.Values.certManager.gatewayNames }}
    - {{ toJson . }}
    {{- end }}
    {{- end }}
  # The probes call this address.
  ipAddresses: [127.0.0.1]
  {{- else }}
  usages: [digital signature, client auth]
  {{- end }}
{{- end }}
{{- end }}

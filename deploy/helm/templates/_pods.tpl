{{/*
The parts that the pods share. A template that takes a list names its elements first.

helm upgrade --reuse-values keeps the defaults of the earlier chart. So all templates must work
without the values that were added after 0.5.0.
*/}}

{{- define "flotilla.labels" -}}
{app.kubernetes.io/name: flotilla, app.kubernetes.io/component: {{ . }}}
{{- end }}

{{- define "flotilla.podMetadata" -}}
{{- $values := (index . 0).Values }}{{ $labels := include "flotilla.labels" (index . 1) -}}
metadata:
  {{- with $values.podLabels }}
  labels: {{ merge (fromYaml $labels) . | toJson }}
  {{- else }}
  labels: {{ $labels }}
  {{- end }}
  {{- with $values.podAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
{{- end }}

{{- define "flotilla.schedulers" -}}
{{- $rest := printf "scheduler.%s.svc:2379" .Release.Namespace -}}
scheduler-0.{{ $rest }},scheduler-1.{{ $rest }},scheduler-2.{{ $rest }}
{{- end }}

{{/* The port of the Service for an application's keyspace. */}}
{{- define "flotilla.applicationPort" -}}
{{- $root := index . 0 }}{{ $app := index . 1 }}{{ $port := 8379 }}
{{- range $root.Values.applications }}
  {{- if and .etcdPort (eq (.keyspace | default .name) ($app.keyspace | default $app.name)) }}
    {{- $port = .etcdPort }}
  {{- end }}
{{- end -}}
{{ $port }}
{{- end }}

{{/* A user's text as an argument. Kubernetes would replace $(NAME) in it with a variable. */}}
{{- define "flotilla.argument" -}}
{{ replace "$" "$$" . | toJson }}
{{- end }}

{{/* toJson writes large numbers without an exponent. */}}
{{- define "flotilla.settings" -}}
{{- range $key, $value := . }}
- {{ include "flotilla.argument" (printf "--set=%s=%s" $key (kindIs "string" $value | ternary $value (toJson $value))) }}
{{- end }}
{{- end }}

{{- define "flotilla.pod" -}}
# A service named flotilla-... would add variables that look like settings.
enableServiceLinks: false
terminationGracePeriodSeconds: 60
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ toJson . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ toJson . }}
{{- end }}
securityContext:
  runAsNonRoot: true
  {{- if ne (toString .Values.fixedUser) "false" }}
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "flotilla.container" -}}
{{- $root := index . 0 }}{{ $size := index . 1 -}}
image: {{ toJson $root.Values.image }}
resources:
  requests: {cpu: {{ quote $size.cpu }}, memory: {{ $size.memory }}}
  limits: {memory: {{ $size.memory }}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "flotilla.certificateVariables" -}}
- {name: FLOTILLA_SECURITY_CA_PATH, value: /etc/flotilla/{{ . }}/ca.pem}
- {name: FLOTILLA_SECURITY_CERT_PATH, value: /etc/flotilla/{{ . }}/cert.pem}
- {name: FLOTILLA_SECURITY_KEY_PATH, value: /etc/flotilla/{{ . }}/key.pem}
{{- end }}

{{- define "flotilla.certificateMount" -}}
- {name: {{ . }}-tls, mountPath: /etc/flotilla/{{ . }}, readOnly: true}
{{- end }}

{{- define "flotilla.certificateVolume" -}}
{{- $root := index . 0 }}{{ $name := index . 1 -}}
- name: {{ $name }}-tls
  secret:
    secretName: {{ $name }}-tls
    defaultMode: 288 # 0440, because Flotilla rejects a key that every user can read
    {{- if $root.Values.certManager.issuerRef }}
    items:
      - {key: ca.crt, path: ca.pem}
      - {key: tls.crt, path: cert.pem}
      - {key: tls.key, path: key.pem}
    {{- end }}
{{- end }}

{{- define "flotilla.claim" -}}
- metadata: {name: data}
  spec:
    accessModes: [ReadWriteOnce]
    {{- with .storageClass }}
    storageClassName: {{ toJson . }}
    {{- end }}
    resources:
      requests: {storage: {{ .storage }}}
{{- end }}

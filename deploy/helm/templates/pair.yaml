{{- if include "flotilla.paired" . }}
{{- $pair := .Values.pair -}}
# The public files of a pair of sites. The servers read ca.pem. An application's client folder is
# ca.pem, its two other files here, and its own certificate and key.
apiVersion: v1
kind: ConfigMap
metadata: {name: pair, namespace: {{ quote .Release.Namespace }}}
data:
  ca.pem: {{ toJson $pair.authorities }}
  {{- range .Values.applications }}
  {{- $port := include "flotilla.applicationPort" (list $ .) }}
  {{- $others := list }}
  {{- range $pair.gateways }}
    {{- $others = append $others (printf "https://%s:%s" . $port) }}
  {{- end }}
  {{ .name }}.client.toml: |
    schedulers = {{ include "flotilla.schedulers" $ | splitList "," | toJson }}
    gateways = ["https://gateway.{{ $.Release.Namespace }}.svc:{{ $port }}"]
    keyspace = {{ .keyspace | default .name | toJson }}
  {{ .name }}.other-site.toml: |
    schedulers = {{ toJson $pair.schedulers }}
    gateways = {{ toJson $others }}
  {{- end }}
{{- end }}

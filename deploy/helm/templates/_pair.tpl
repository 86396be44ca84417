{{/* What the servers of a paired release need. */}}

{{- define "flotilla.paired" -}}
{{ if (.Values.pair | default dict).authorities }}true{{ end }}
{{- end }}

{{- define "flotilla.pairFlag" -}}
- --set=security.pair-ca-path=/etc/flotilla/pair/ca.pem
{{- end }}

{{- define "flotilla.pairMount" -}}
- {name: pair, mountPath: /etc/flotilla/pair, readOnly: true}
{{- end }}

{{- define "flotilla.pairVolume" -}}
- {name: pair, configMap: {name: pair}}
{{- end }}

{{- /* A restore brings the applications back, and must find their keyspaces unused. */}}
{{- if and .Values.applications (not (include "flotilla.restoreSource" .)) }}
{{- $args := list "app" "ensure" }}
{{- if include "flotilla.standbySource" . }}
  {{- $args = append $args "--standby" }}
{{- end }}
{{- range .Values.applications }}
  {{- $args = append $args (toJson .) }}
{{- end }}
{{- $pod := include "flotilla.jobPod" (dict "root" . "name" "applications" "args" $args) -}}
# It creates the keyspaces, ports and permissions that are missing, and removes nothing. It changes
# nothing in a cluster that is demoted, is a standby, or is about to become one.
apiVersion: batch/v1
kind: Job
metadata:
  name: applications-{{ include "flotilla.jobSuffix" (list . $pod) }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "flotilla.labels" "applications" }}
spec:
  backoffLimit: 2
  template: {{- $pod | nindent 4 }}
{{- end }}

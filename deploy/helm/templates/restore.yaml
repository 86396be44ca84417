{{- define "flotilla.restorePod" -}}
{{- $restore := .Values.restore }}
{{- $args := list "restore" ($restore.url | default "/backups") "--apply-settings" }}
{{- $args = concat $args (include "flotilla.sourceFlags" $restore | fromJsonArray) -}}
{{ include "flotilla.podMetadata" (list . "restore") }}
spec:
  restartPolicy: Never
  {{- include "flotilla.bucketAccount" $restore | nindent 2 }}
  {{- include "flotilla.pod" . | nindent 2 }}
  # The restore does not wait for a cluster that is starting.
  initContainers:
    {{- range until 3 }}
    - name: wait-for-store-{{ . }}
      {{- include "flotilla.container" (list $ $.Values.backup) | nindent 6 }}
      args: [ready, "store-{{ . }}.store.{{ $.Release.Namespace }}.svc:20180", --wait, --timeout=15m]
      env:
        {{- include "flotilla.certificateVariables" "admin" | nindent 8 }}
      volumeMounts:
        {{- include "flotilla.certificateMount" "admin" | nindent 8 }}
    {{- end }}
  containers:
    - name: restore
      {{- include "flotilla.backupContainer" (list . $restore "admin" $args) | nindent 6 }}
        {{- include "flotilla.sourceMounts" $restore | trim | nindent 8 }}
  volumes:
    {{- include "flotilla.backupVolumes" (list . $restore "admin") | nindent 4 }}
    - name: data
      persistentVolumeClaim: {claimName: restore-state}
    {{- include "flotilla.identityVolume" $restore | trim | nindent 4 }}
{{- end }}

{{- if include "flotilla.restoreSource" . }}
{{- $pod := include "flotilla.restorePod" . -}}
# An interrupted restore can continue only with its state, so the state must outlast the pod.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: restore-state, namespace: {{ quote .Release.Namespace }}}
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.backup.storageClass }}
  storageClassName: {{ toJson . }}
  {{- end }}
  resources:
    requests: {storage: {{ .Values.restore.storage | default "10Gi" }}}
---
# It fails before its first write if the cluster has keys.
apiVersion: batch/v1
kind: Job
metadata:
  name: restore-{{ include "flotilla.jobSuffix" (list . $pod) }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "flotilla.labels" "restore" }}
spec:
  backoffLimit: 2
  template: {{- $pod | nindent 4 }}
{{- end }}

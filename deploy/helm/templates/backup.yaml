{{- /* The pod of both workloads. It takes root, name, args, and whether it has a claim for its state. */}}
{{- define "flotilla.backupPod" -}}
{{- $backup := .root.Values.backup -}}
metadata:
  labels: {{ include "flotilla.labels" .name }}
spec:
  restartPolicy: {{ .hasClaim | ternary "Always" "Never" }}
  automountServiceAccountToken: false
  {{- with $backup.serviceAccount }}
  serviceAccountName: {{ toJson . }}
  {{- end }}
  {{- include "flotilla.pod" .root | nindent 2 }}
  containers:
    - name: {{ .name }}
      {{- include "flotilla.container" (list .root $backup) | nindent 6 }}
      args:
        {{- range .args }}
        - {{ include "flotilla.argument" . }}
        {{- end }}
      {{- with $backup.envSecret }}
      envFrom:
        - secretRef: {name: {{ toJson . }}}
      {{- end }}
      env:
        - {name: FLOTILLA_SCHEDULER, value: "{{ include "flotilla.schedulers" .root }}"}
        {{- include "flotilla.certificateVariables" "backup" | nindent 8 }}
      volumeMounts:
        {{- include "flotilla.certificateMount" "backup" | nindent 8 }}
        - {name: data, mountPath: /var/lib/flotilla}
        - {name: tmp, mountPath: /tmp}
        {{- if $backup.claim }}
        - {name: backups, mountPath: /backups}
        {{- end }}
  volumes:
    {{- include "flotilla.certificateVolume" (list .root "backup") | nindent 4 }}
    - {name: tmp, emptyDir: {}}
    {{- if not .hasClaim }}
    - {name: data, emptyDir: {}}
    {{- end }}
    {{- with $backup.claim }}
    - name: backups
      persistentVolumeClaim: {claimName: {{ toJson . }}}
    {{- end }}
{{- end }}

{{- if or .Values.backup.url .Values.backup.claim }}
{{- $url := .Values.backup.url | default "/backups" }}
{{- $follow := list "backup" "follow" $url "--compare" "--must-exist" }}
{{- range .Values.backup.recipients }}
  {{- $follow = append $follow (print "--recipient=" .) }}
{{- end }}
{{- $check := list "backup" "check" $url (printf "--keep=%v" .Values.backup.keep) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: backup, namespace: {{ quote .Release.Namespace }}}
spec:
  replicas: 1
  serviceName: backup
  # Otherwise a corrected template would not replace a pod that keeps failing.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ include "flotilla.labels" "backup" }}
  template:
    {{- include "flotilla.backupPod" (dict "root" . "name" "backup" "args" $follow "hasClaim" true) | nindent 4 }}
  volumeClaimTemplates:
    {{- include "flotilla.claim" .Values.backup | nindent 4 }}
---
# It prunes and verifies the backups. flotilla status shows the result.
apiVersion: batch/v1
kind: CronJob
metadata: {name: backup-check, namespace: {{ quote .Release.Namespace }}}
spec:
  schedule: {{ toJson .Values.backup.checkSchedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 1
      template:
        {{- include "flotilla.backupPod" (dict "root" . "name" "backup-check" "args" $check "hasClaim" false) | nindent 8 }}
{{- end }}

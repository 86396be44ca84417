{{/* The parts that the backup, its check, the restore and the follower of a standby share. */}}

{{/*
The pod of the backup or of its check. It takes root, name, args, the path for backup.claim, and
whether it has a claim for its state.
*/}}
{{- define "flotilla.backupPod" -}}
{{- $backup := .root.Values.backup -}}
{{ include "flotilla.podMetadata" (list .root .name) }}
spec:
  restartPolicy: {{ .hasClaim | ternary "Always" "Never" }}
  {{- include "flotilla.bucketAccount" $backup | nindent 2 }}
  {{- include "flotilla.pod" .root | nindent 2 }}
  containers:
    - name: {{ .name }}
      {{- include "flotilla.backupContainer" (list .root $backup "backup" .args) | nindent 6 }}
        {{- if $backup.claim }}
        - {name: backups, mountPath: {{ toJson .path }}}
        {{- end }}
  volumes:
    {{- include "flotilla.backupVolumes" (list .root $backup "backup") | nindent 4 }}
    {{- if not .hasClaim }}
    - {name: data, emptyDir: {}}
    {{- end }}
{{- end }}

{{/* Here and below, a place is the value backup, restore or standby. */}}
{{- define "flotilla.bucketAccount" -}}
automountServiceAccountToken: false
{{- with .serviceAccount }}
serviceAccountName: {{ toJson . }}
{{- end }}
{{- end }}

{{/* The container ends with its list of mounts, which the caller may extend. */}}
{{- define "flotilla.backupContainer" -}}
{{- $root := index . 0 }}{{ $place := index . 1 }}{{ $user := index . 2 }}{{ $args := index . 3 -}}
{{ include "flotilla.container" (list $root $root.Values.backup) }}
args:
  {{- range $args }}
  - {{ include "flotilla.argument" . }}
  {{- end }}
{{- with $place.envSecret }}
envFrom:
  - secretRef: {name: {{ toJson . }}}
{{- end }}
env:
  - {name: FLOTILLA_SCHEDULER, value: "{{ include "flotilla.schedulers" $root }}"}
  {{- include "flotilla.certificateVariables" $user | nindent 2 }}
volumeMounts:
  {{- include "flotilla.certificateMount" $user | nindent 2 }}
  - {name: data, mountPath: /var/lib/flotilla}
  - {name: tmp, mountPath: /tmp}
{{- end }}

{{- define "flotilla.backupVolumes" -}}
{{- $root := index . 0 }}{{ $place := index . 1 }}{{ $user := index . 2 -}}
{{ include "flotilla.certificateVolume" (list $root $user) }}
- {name: tmp, emptyDir: {}}
{{- with $place.claim }}
- name: backups
  persistentVolumeClaim: {claimName: {{ toJson . }}}
{{- end }}
{{- end }}

{{/* The URL or the claim from which the cluster is restored. It is empty without a restore. */}}
{{- define "flotilla.restoreSource" -}}
{{ with .Values.restore }}{{ or .url .claim "" }}{{ end }}
{{- end }}

{{/* The URL or the claim that the cluster follows. It is empty without a follower. */}}
{{- define "flotilla.standbySource" -}}
{{ with .Values.standby }}{{ or .url .claim "" }}{{ end }}
{{- end }}

{{/* The flags, the mounts and the volume with which a pod reads the backups of another cluster. */}}
{{- define "flotilla.sourceFlags" -}}
{{ concat (empty .identitySecret | ternary list (list "--identity=/etc/flotilla/identity/backup.key")) (.flags | default list) | toJson }}
{{- end }}

{{- define "flotilla.sourceMounts" -}}
{{- if .claim }}
- {name: backups, mountPath: /backups, readOnly: true}
{{- end }}
{{- if .identitySecret }}
- {name: identity, mountPath: /etc/flotilla/identity, readOnly: true}
{{- end }}
{{- end }}

{{- define "flotilla.identityVolume" -}}
{{- with .identitySecret }}
- name: identity
  secret:
    secretName: {{ toJson . }}
    defaultMode: 288 # 0440
{{- end }}
{{- end }}

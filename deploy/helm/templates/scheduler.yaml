{{- $domain := printf "scheduler.%s.svc" .Release.Namespace }}
{{- $members := list "scheduler-0" "scheduler-1" "scheduler-2" -}}
apiVersion: v1
kind: Service
metadata: {name: scheduler, namespace: {{ quote .Release.Namespace }}}
spec:
  clusterIP: None
  # A pod becomes ready only after the others have reached it by its name.
  publishNotReadyAddresses: true
  selector: {{ include "flotilla.labels" "scheduler" }}
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
    - {name: status, port: 2381}
---
{{ include "flotilla.budget" (list . "scheduler") }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: scheduler, namespace: {{ quote .Release.Namespace }}}
spec:
  replicas: 3
  serviceName: scheduler
  {{- include "flotilla.updates" . | nindent 2 }}
  selector:
    matchLabels: {{ include "flotilla.labels" "scheduler" }}
  template:
    {{- include "flotilla.podMetadata" (list . "scheduler") | nindent 4 }}
    spec:
      automountServiceAccountToken: false
      {{- include "flotilla.pod" . | nindent 6 }}
      {{- include "flotilla.placement" (list . "scheduler") | trim | nindent 6 }}
      containers:
        - name: scheduler
          {{- include "flotilla.container" (list . .Values.scheduler) | nindent 10 }}
          args:
            - scheduler
            - --name=$(POD)
            - --data-dir=/var/lib/flotilla/scheduler
            - --client-urls=https://0.0.0.0:2379
            - --advertise-client-urls=https://$(POD).{{ $domain }}:2379
            - --peer-urls=https://0.0.0.0:2380
            - --advertise-peer-urls=https://$(POD).{{ $domain }}:2380
            - "--initial-cluster=\
              scheduler-0=https://scheduler-0.{{ $domain }}:2380,\
              scheduler-1=https://scheduler-1.{{ $domain }}:2380,\
              scheduler-2=https://scheduler-2.{{ $domain }}:2380"
            - --status-addr=0.0.0.0:2381
            {{- if eq .Values.placement "zones" }}
            - --set=replication.location-labels=zone
            {{- end }}
            {{- if include "flotilla.paired" . }}
            {{- include "flotilla.pairFlag" . | nindent 12 }}
            {{- end }}
            {{- with .Values.scheduler.settings }}
            {{- include "flotilla.settings" . | trim | nindent 12 }}
            {{- end }}
          envFrom:
            - configMapRef: {name: common}
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            # An older image ignores the next two variables, but would reject flags.
            - {name: FLOTILLA_CLUSTER_NAME, value: {{ .Values.clusterName | default .Release.Namespace | toJson }}}
            - name: FLOTILLA_ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            # The probes and kubectl exec use these files too.
            {{- include "flotilla.certificateVariables" "$(POD)" | nindent 12 }}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: status, containerPort: 2381}
          {{- include "flotilla.probes" "scheduler" | nindent 10 }}
          volumeMounts:
            {{- if include "flotilla.paired" . }}
            {{- include "flotilla.pairMount" . | nindent 12 }}
            {{- end }}
            - {name: data, mountPath: /var/lib/flotilla}
            {{- range $members }}
            {{- include "flotilla.certificateMount" . | nindent 12 }}
            {{- end }}
      # Each member has its own certificate, so an outdated DNS record cannot lead to another member.
      volumes:
        {{- if include "flotilla.paired" . }}
        {{- include "flotilla.pairVolume" . | nindent 8 }}
        {{- end }}
        {{- range $members }}
        {{- include "flotilla.certificateVolume" (list $ .) | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    {{- include "flotilla.claim" .Values.scheduler | nindent 4 }}

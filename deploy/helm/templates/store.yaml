apiVersion: v1
kind: Service
metadata: {name: store, namespace: {{ quote .Release.Namespace }}}
spec:
  clusterIP: None
  # A pod becomes ready only after the others have reached it by its name.
  publishNotReadyAddresses: true
  selector: {{ include "flotilla.labels" "store" }}
  ports:
    - {name: client, port: 20160}
    - {name: status, port: 20180}
---
{{ include "flotilla.budget" (list . "store") }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: store, namespace: {{ quote .Release.Namespace }}}
spec:
  replicas: {{ .Values.store.replicas }}
  serviceName: store
  {{- include "flotilla.updates" . | nindent 2 }}
  selector:
    matchLabels: {{ include "flotilla.labels" "store" }}
  template:
    {{- include "flotilla.podMetadata" (list . "store") | nindent 4 }}
    spec:
      automountServiceAccountToken: false
      {{- include "flotilla.pod" . | nindent 6 }}
      {{- include "flotilla.placement" (list . "store") | trim | nindent 6 }}
      containers:
        - name: store
          {{- include "flotilla.container" (list . .Values.store) | nindent 10 }}
          args:
            - store
            - --data-dir=/var/lib/flotilla/store
            - --addr=0.0.0.0:20160
            - --advertise-addr=$(POD).store.{{ .Release.Namespace }}.svc:20160
            - --status-addr=0.0.0.0:20180
            {{- if eq .Values.placement "zones" }}
            - --labels=zone=$(ZONE)
            {{- end }}
            {{- with .Values.store.engine }}
            - --engine={{ . }}
            {{- end }}
            - --set=storage.memory-limit={{ include "flotilla.half" .Values.store.memory }} # half of the container's, which includes the page cache
            {{- if include "flotilla.paired" . }}
            {{- include "flotilla.pairFlag" . | nindent 12 }}
            {{- end }}
            {{- with .Values.store.settings }}
            {{- include "flotilla.settings" . | trim | nindent 12 }}
            {{- end }}
          envFrom:
            - configMapRef: {name: common}
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            # Kubernetes copies this label from the node since 1.35. Before that it is empty.
            - name: ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            # The probes and kubectl exec use these files too.
            {{- include "flotilla.certificateVariables" "store" | nindent 12 }}
          ports:
            - {name: client, containerPort: 20160}
            - {name: status, containerPort: 20180}
          {{- include "flotilla.probes" "store" | nindent 10 }}
          volumeMounts:
            {{- if include "flotilla.paired" . }}
            {{- include "flotilla.pairMount" . | nindent 12 }}
            {{- end }}
            - {name: data, mountPath: /var/lib/flotilla}
            {{- include "flotilla.certificateMount" "store" | nindent 12 }}
      volumes:
        {{- if include "flotilla.paired" . }}
        {{- include "flotilla.pairVolume" . | nindent 8 }}
        {{- end }}
        {{- include "flotilla.certificateVolume" (list . "store") | nindent 8 }}
  volumeClaimTemplates:
    {{- include "flotilla.claim" .Values.store | nindent 4 }}

package containers

import (
	"net/http"
	"slices"

	"github.com/stretchr/testify/require"
)

// nodes has the nodes and the volumes of Kubernetes. They are only objects, by which the real scheduler
// places the pods. As in a cloud, a volume is created in the zone of its first pod, and cannot leave it.
type nodes struct {
	*controlPlane
	zones map[string]string // by the node's name
}

func newNodes(p *controlPlane) *nodes {
	require.True(p.t, p.call(http.MethodPost, "/apis/storage.k8s.io/v1/storageclasses", fields{
		"metadata":    fields{"name": "zonal", "annotations": fields{"storageclass.kubernetes.io/is-default-class": "true"}},
		"provisioner": "example.com/zonal", "volumeBindingMode": "WaitForFirstConsumer",
	}, nil))
	return &nodes{controlPlane: p, zones: map[string]string{}}
}

// addNode adds a node, which has no label for an empty zone.
func (n *nodes) addNode(name, zone string, taints ...fields) {
	labels := fields{"kubernetes.io/hostname": name}
	if zone != "" {
		labels[zoneLabel] = zone
	}
	n.zones[name] = zone
	require.True(n.t, n.call(http.MethodPost, "/api/v1/nodes", fields{
		"metadata": fields{"name": name, "labels": labels},
		"spec":     fields{"taints": taints},
		"status":   fields{"capacity": fields{"cpu": "8", "memory": "32Gi", "pods": "100"}},
	}, nil))
}

type claim struct {
	Metadata metadata
	Spec     struct {
		AccessModes      []string
		Resources        struct{ Requests fields }
		StorageClassName string
		VolumeName       string
	}
}

func (n *nodes) claims() []claim {
	var list struct{ Items []claim }
	n.call(http.MethodGet, "/api/v1/persistentvolumeclaims", nil, &list)
	return list.Items
}

// provision creates the volumes of the claims for which the scheduler has chosen a node.
func (n *nodes) provision() {
	for _, c := range n.claims() {
		node := c.Metadata.Annotations["volume.kubernetes.io/selected-node"]
		if node == "" || c.Spec.VolumeName != "" {
			continue
		}

		spec := fields{
			"claimRef":         fields{"namespace": c.Metadata.Namespace, "name": c.Metadata.Name, "uid": c.Metadata.UID},
			"storageClassName": c.Spec.StorageClassName, "accessModes": c.Spec.AccessModes, "capacity": c.Spec.Resources.Requests,
			"csi": fields{"driver": "example.com", "volumeHandle": c.Metadata.UID},
		}
		if zone := n.zones[node]; zone != "" && !slices.Contains(c.Spec.AccessModes, "ReadWriteMany") {
			inZone := fields{"key": zoneLabel, "operator": "In", "values": []string{zone}}
			spec["nodeAffinity"] = fields{"required": fields{"nodeSelectorTerms": []fields{{"matchExpressions": []fields{inZone}}}}}
		}
		n.call(http.MethodPost, "/api/v1/persistentvolumes", fields{"metadata": fields{"name": c.Metadata.UID}, "spec": spec}, nil)
	}
}

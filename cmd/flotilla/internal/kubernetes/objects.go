package kubernetes

import (
	"slices"
	"time"
)

// The roles are the names of the StatefulSets, and the values of componentLabel.
const (
	schedulerRole    = "scheduler"
	storeRole        = "store"
	rolloutRole      = "rollout"
	applicationsRole = "applications"

	chartSelector  = "app.kubernetes.io/name=flotilla"
	componentLabel = "app.kubernetes.io/component"
	revisionLabel  = "controller-revision-hash"
)

type metadata struct {
	Name, UID, ResourceVersion string
	Generation                 int64
	Labels                     map[string]string

	CreationTimestamp, DeletionTimestamp time.Time
}

type statefulSet struct {
	Metadata metadata
	Spec     struct{ Replicas int }
	Status   struct {
		ObservedGeneration int64
		UpdateRevision     string
		AvailableReplicas  int // those that have been ready for minReadySeconds
	}
}

type pod struct {
	Metadata metadata
	Status   struct {
		Phase             string
		Conditions        []condition
		ContainerStatuses []containerStatus
	}
}

type condition struct{ Type, Status string }

type containerStatus struct {
	State struct{ Running *struct{} }
}

func (p pod) role() string    { return p.Metadata.Labels[componentLabel] }
func (p pod) isDeleted() bool { return !p.Metadata.DeletionTimestamp.IsZero() }
func (p pod) isReady() bool   { return slices.Contains(p.Status.Conditions, condition{"Ready", "True"}) }
func (p pod) hasEnded() bool  { return p.Status.Phase == "Succeeded" || p.Status.Phase == "Failed" }

func (p pod) hasProcess() bool {
	return slices.ContainsFunc(p.Status.ContainerStatuses, func(c containerStatus) bool { return c.State.Running != nil })
}

// storeAddress returns the address that the store of a pod advertises.
func storeAddress(pod, namespace string) string { return pod + ".store." + namespace + ".svc:20160" }

package containers

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

const zoneLabel = "topology.kubernetes.io/zone"

// object has the fields of all kinds of objects that the tests read. The types of k8s.io/api would
// take much longer to compile.
type object struct {
	Kind     string
	Metadata metadata
	Data     map[string]string
	Spec     struct {
		Selector map[string]any

		ClusterIP                string
		PublishNotReadyAddresses bool
		Ports                    []struct{ Port int }

		MaxUnavailable int

		Replicas                         int
		ServiceName, PodManagementPolicy string
		UpdateStrategy                   struct{ Type string }
		VolumeClaimTemplates             []struct {
			Metadata metadata
			Spec     map[string]any
		}
		Template podTemplate

		JobTemplate struct {
			Spec struct {
				ActiveDeadlineSeconds int
				Template              podTemplate
			}
		}
	}
}

type podTemplate struct {
	Metadata metadata
	Spec     podSpec
}

type metadata struct {
	Name, Namespace string
	Labels          map[string]any
	Annotations     map[string]string

	UID, DeletionTimestamp string
}

type podSpec struct {
	EnableServiceLinks            *bool
	TerminationGracePeriodSeconds int
	SecurityContext               struct {
		RunAsNonRoot                   bool
		RunAsUser, RunAsGroup, FSGroup int
		SeccompProfile                 struct{ Type string }
	}
	TopologySpreadConstraints []struct {
		TopologyKey, WhenUnsatisfiable string
		LabelSelector                  map[string]any
	}
	InitContainers, Containers []containerSpec
	Volumes                    []volume

	NodeName, Subdomain, RestartPolicy, ServiceAccountName, PriorityClassName string
}

type volume struct {
	Name   string
	Secret struct {
		SecretName  string
		DefaultMode uint32
		Items       []struct{ Key, Path string }
		Optional    bool
	}
	EmptyDir, Projected   *struct{}
	ConfigMap             *struct{ Name string }
	PersistentVolumeClaim *struct{ ClaimName string }
}

type containerSpec struct {
	Name, Image   string
	Command, Args []string
	EnvFrom       []struct{ ConfigMapRef, SecretRef struct{ Name string } }
	Env           []struct {
		Name, Value string
		ValueFrom   *struct{ FieldRef struct{ FieldPath string } }
	}
	ReadinessProbe, LivenessProbe struct{ Exec struct{ Command []string } }
	Lifecycle                     struct {
		PreStop struct{ Sleep struct{ Seconds int } }
	}
	Resources       struct{ Requests, Limits map[string]string }
	SecurityContext struct {
		AllowPrivilegeEscalation *bool
		ReadOnlyRootFilesystem   bool
		Capabilities             map[string][]string
	}
	VolumeMounts []struct {
		Name, MountPath string
		ReadOnly        bool
	}
}

// workloads names the objects that run the servers.
var workloads = []string{"statefulset/scheduler", "statefulset/store", "deployment/gateway"}

// renderObjects returns the chart's objects for the namespace kv by their names in kubectl, such as
// service/store.
func renderObjects(t *testing.T, values string) map[string]*object {
	all := make(map[string]*object)
	for _, document := range renderDocuments(t, values, "--namespace=kv") {
		o := new(object)
		require.NoError(t, yaml.Unmarshal([]byte(document), o))
		all[strings.ToLower(o.Kind)+"/"+o.Metadata.Name] = o
	}
	return all
}

// Kubernetes rejects a change of these fields, and the clusters of users have volumes with these names.
func TestChartKeepsItsReleasedFields(t *testing.T) {
	all := renderObjects(t, "image: flotilla")
	for name, size := range map[string]string{"statefulset/scheduler": "10Gi", "statefulset/store": "100Gi", "deployment/gateway": ""} {
		w := all[name]
		role := w.Metadata.Name
		labels := map[string]any{"app.kubernetes.io/name": "flotilla", "app.kubernetes.io/component": role}
		require.Equal(t, map[string]any{"matchLabels": labels}, w.Spec.Selector)

		args := strings.Join(w.Spec.Template.Spec.Containers[0].Args, " ")
		if size != "" {
			require.Equal(t, role, w.Spec.ServiceName)
			require.Contains(t, args, "--data-dir=/var/lib/flotilla/"+role)
			require.Len(t, w.Spec.VolumeClaimTemplates, 1)
			require.Equal(t, "data", w.Spec.VolumeClaimTemplates[0].Metadata.Name)
			require.Equal(t, map[string]any{
				"accessModes": []any{"ReadWriteOnce"}, "resources": map[string]any{"requests": map[string]any{"storage": size}},
			}, w.Spec.VolumeClaimTemplates[0].Spec)
		}
	}
}

// This test covers what neither the schemas nor a run can show.
func TestChartSelectsAndRestrictsTheServers(t *testing.T) {
	all := renderObjects(t, "image: flotilla")
	for name, o := range all {
		require.Equal(t, "kv", o.Metadata.Namespace, name)
	}
	for _, name := range workloads {
		t.Run(name, func(t *testing.T) {
			w := all[name]
			labels, pod, budget := w.Spec.Template.Metadata.Labels, w.Spec.Template.Spec, all["poddisruptionbudget/"+w.Metadata.Name].Spec
			require.Equal(t, labels, w.Spec.Selector["matchLabels"])
			require.Equal(t, labels, all["service/"+w.Metadata.Name].Spec.Selector)
			require.Equal(t, w.Spec.Selector, budget.Selector)
			require.Equal(t, 1, budget.MaxUnavailable)
			require.Equal(t, w.Kind == "StatefulSet", w.Spec.UpdateStrategy.Type == "OnDelete")
			require.Equal(t, w.Kind == "StatefulSet", w.Spec.PodManagementPolicy == "Parallel", "the first pod cannot become ready alone")
			require.Equal(t, zoneLabel, pod.TopologySpreadConstraints[0].TopologyKey)
			require.Equal(t, w.Spec.Selector, pod.TopologySpreadConstraints[0].LabelSelector)
			require.Equal(t, "ScheduleAnyway", pod.TopologySpreadConstraints[0].WhenUnsatisfiable, "a pod must follow its volume")

			require.Equal(t, new(false), pod.EnableServiceLinks)
			require.True(t, pod.SecurityContext.RunAsNonRoot)
			require.NotZero(t, pod.SecurityContext.RunAsUser)
			require.Equal(t, "RuntimeDefault", pod.SecurityContext.SeccompProfile.Type)
			require.Len(t, pod.Containers, 1)
			c := pod.Containers[0]
			require.Empty(t, c.Command, "the image has the entry point")
			require.Equal(t, new(false), c.SecurityContext.AllowPrivilegeEscalation)
			require.True(t, c.SecurityContext.ReadOnlyRootFilesystem)
			require.Equal(t, map[string][]string{"drop": {"ALL"}}, c.SecurityContext.Capabilities)
			require.Equal(t, map[string]string{"memory": c.Resources.Requests["memory"]}, c.Resources.Limits)
		})
	}
}

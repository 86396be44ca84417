package containers

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"
)

// podPlan returns what the kubelet would run for a pod of a workload.
func (k *kubernetes) podPlan(w *object, ordinal int) plan {
	name, pod := podName(w, ordinal), w.Spec.Template.Spec
	group := pod.SecurityContext.FSGroup

	variables := make(map[string]string)
	for _, from := range pod.Containers[0].EnvFrom {
		maps.Copy(variables, k.object("configmap/"+from.ConfigMapRef.Name).Data)
	}

	volumes := make(map[string]string)
	for _, claim := range w.Spec.VolumeClaimTemplates {
		volumes[claim.Metadata.Name] = k.claim(claim.Metadata.Name+"-"+name, group)
	}
	for _, v := range pod.Volumes {
		if v.EmptyDir != nil {
			volumes[v.Name] = k.claim(v.Name+"-"+name, group)
			continue
		}
		folder := filepath.Join(k.dir, "certs", strings.TrimSuffix(v.Secret.SecretName, "-tls"))
		volumes[v.Name] = k.project(name, v, k.readDir(folder), group)
	}

	p := k.planOf(name, w.Metadata.Namespace, fmt.Sprint("zone-", ordinal%3), pod, variables, volumes)
	p.nameAfter(k.objects["service/"+w.Spec.ServiceName])
	return p
}

func podName(w *object, ordinal int) string { return fmt.Sprint(w.Metadata.Name, "-", ordinal) }

// planOf takes the variables that the container does not list itself, and the directory of each volume.
func (s *site) planOf(name, namespace, zone string, pod podSpec, variables, volumes map[string]string) plan {
	c, ids := pod.Containers[0], pod.SecurityContext
	p := plan{
		name:     name,
		resolver: fmt.Sprintf("search %s.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5", namespace),
		ready:    c.ReadinessProbe.Exec.Command, live: c.LivenessProbe.Exec.Command,
		grace:    time.Duration(pod.TerminationGracePeriodSeconds) * time.Second,
		user:     syscall.Credential{Uid: uint32(ids.RunAsUser), Gid: uint32(ids.RunAsGroup)},
		readOnly: c.SecurityContext.ReadOnlyRootFilesystem,
	}
	if ids.FSGroup != 0 {
		p.user.Groups = []uint32{uint32(ids.FSGroup)}
	}

	fields := map[string]string{"metadata.name": name, "metadata.labels['" + zoneLabel + "']": zone}
	for _, v := range c.Env {
		variables[v.Name] = expand(v.Value, variables)
		if v.ValueFrom != nil {
			require.Contains(s.t, fields, v.ValueFrom.FieldRef.FieldPath)
			variables[v.Name] = fields[v.ValueFrom.FieldRef.FieldPath]
		}
	}
	for name, value := range variables {
		p.env = append(p.env, name+"="+value)
	}
	for _, arg := range c.Args {
		p.args = append(p.args, expand(arg, variables))
	}

	for _, m := range c.VolumeMounts {
		require.Contains(s.t, volumes, m.Name)
		p.mounts = append(p.mounts, mount{volumes[m.Name], m.MountPath, m.ReadOnly})
	}
	return p
}

// nameAfter gives a pod its DNS name, if its service exists and is headless.
func (p *plan) nameAfter(service *object) {
	if service != nil && service.Spec.ClusterIP == "None" {
		p.dnsName = fmt.Sprintf("%s.%s.%s.svc.cluster.local", p.name, service.Metadata.Name, service.Metadata.Namespace)
		p.namedWhenReady = !service.Spec.PublishNotReadyAddresses
	}
}

var reference = regexp.MustCompile(`\$\$|\$\(\w+\)`)

// expand replaces $(NAME) and $$ as the kubelet does.
func expand(text string, variables map[string]string) string {
	return reference.ReplaceAllStringFunc(text, func(match string) string {
		if match == "$$" {
			return "$"
		}
		if value, known := variables[match[2:len(match)-1]]; known {
			return value
		}
		return match
	})
}

// claim returns a directory like the root of an ext4 volume, which belongs to root and the pod's fsGroup.
func (s *site) claim(name string, group int) string {
	dir := s.mkdir(s.dir, "volumes", name)
	require.NoError(s.t, os.Chmod(s.mkdir(dir, "lost+found"), 0o700))
	require.NoError(s.t, os.Chown(dir, 0, group))
	require.NoError(s.t, os.Chmod(dir, 0o775|os.ModeSetgid))
	return dir
}

func (s *site) readDir(dir string) map[string][]byte {
	entries, err := os.ReadDir(dir)
	require.NoError(s.t, err)
	files := make(map[string][]byte)
	for _, e := range entries {
		files[e.Name()] = []byte(readFile(s.t, dir, e.Name()))
	}
	return files
}

// project writes the files of a pod's secret as the kubelet does, and returns their directory. Each
// file is a link through ..data, which is a link to the current version.
func (s *site) project(pod string, v volume, files map[string][]byte, group int) string {
	dir := s.mkdir(s.dir, "secrets", pod, v.Name)
	link := func(name, target string) {
		require.NoError(s.t, os.Symlink(target, filepath.Join(dir, "..new")))
		require.NoError(s.t, os.Rename(filepath.Join(dir, "..new"), filepath.Join(dir, name)))
	}

	version := fmt.Sprint("..", time.Now().UnixNano())
	for name, content := range files {
		path := s.write(filepath.Join(dir, version, name), string(content), os.FileMode(cmp.Or(v.Secret.DefaultMode, 0o644)))
		require.NoError(s.t, os.Chown(path, 0, group))
		link(name, "..data/"+name)
	}
	link("..data", version)
	return dir
}

package chart

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/deploy/internal/shell"
)

// pod has the fields of a Kubernetes Pod that the tests act on.
type pod struct {
	Metadata struct {
		Name   string
		Labels map[string]string
	}
	Spec struct {
		Hostname, Subdomain string
		Containers          [1]container
		Volumes             []struct {
			Name      string
			ConfigMap struct{ Name string }
			Secret    struct {
				SecretName  string
				DefaultMode os.FileMode
			}
		}
	}
}

type container struct {
	Args []string
	Env  []struct {
		Name, Value string
		ValueFrom   struct{ FieldRef struct{ FieldPath string } }
	}
	Ports []struct {
		Name          string
		ContainerPort int
	}
	VolumeMounts []struct{ Name, MountPath string }

	StartupProbe, LivenessProbe, ReadinessProbe probe
}

type probe struct {
	HTTPGet struct{ Path, Port, Scheme string }
}

// prepare does the kubelet's work: it fills the pod's volumes and returns its environment. addresses has pairs of an address in
// Kubernetes and its replacement on loopback.
func (p pod) prepare(t *testing.T, api endpoint, addresses []string) shell.Shell {
	sh, c := shell.Shell{Dir: t.TempDir()}, p.Spec.Containers[0]
	for _, mount := range c.VolumeMounts {
		addresses = append(addresses, mount.MountPath, filepath.Join(sh.Dir, mount.Name))
	}
	local := strings.NewReplacer(addresses...)
	for _, volume := range p.Spec.Volumes {
		sh.Run(t, "mkdir", "-m", "0777", volume.Name) // as some storage drivers make it
		dir := filepath.Join(sh.Dir, volume.Name)
		if volume.ConfigMap.Name != "" {
			var configMap struct{ Data map[string]string }
			require.NoError(t, api.call(resources+"configmaps/"+volume.ConfigMap.Name, nil, &configMap))
			for name, text := range configMap.Data {
				shell.Write(t, dir, name, local.Replace(text))
			}
		}
		if volume.Secret.SecretName != "" {
			var secret struct{ Data map[string][]byte }
			require.NoError(t, api.call(resources+"secrets/"+volume.Secret.SecretName, nil, &secret))
			for name, data := range secret.Data {
				require.NoError(t, os.Chmod(shell.Write(t, dir, name, string(data)), volume.Secret.DefaultMode))
			}
		}
	}

	fields := map[string]string{"metadata.name": p.Metadata.Name}
	for label, value := range p.Metadata.Labels {
		fields["metadata.labels['"+label+"']"] = value
	}
	var references []string
	for _, v := range c.Env {
		value := strings.NewReplacer(references...).Replace(v.Value) + fields[v.ValueFrom.FieldRef.FieldPath]
		references = append(references, "$("+v.Name+")", value)
		sh.Env = append(sh.Env, v.Name+"="+local.Replace(value))
	}
	return sh
}

// probeURLs returns the URLs of the pod's probes, without a host.
func (p pod) probeURLs(t *testing.T) (urls []string) {
	c := p.Spec.Containers[0]
	for _, check := range []probe{c.StartupProbe, c.LivenessProbe, c.ReadinessProbe} {
		for _, port := range c.Ports {
			if get := check.HTTPGet; get.Port == port.Name {
				urls = append(urls, fmt.Sprintf("%s://:%d%s", get.Scheme, port.ContainerPort, get.Path))
			}
		}
	}
	require.Len(t, urls, 3)
	return urls
}

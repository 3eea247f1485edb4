package deploy

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/coordinatord/coordinatord/test/interop/deploy/internal/shell"
)

// KEDA's module is downloaded for its schemas, and not built.
const (
	kedaModule = "github.com/kedacore/keda/v2@v2.20.2"
	kedaSum    = "h1:SR60v8uIcelbveS8n/1jcl8tLdBBIbHMxmdOHw8tKqA="
)

func downloadKEDA(t *testing.T) (dir string) {
	download := exec.CommandContext(t.Context(), "go", "mod", "download", "-json", kedaModule)
	download.Dir = t.TempDir() // outside of this module, whose go.sum it would change
	out, err := download.Output()
	require.NoError(t, err, "%s", out)
	var module struct{ Dir, Sum string }
	require.NoError(t, json.Unmarshal(out, &module))
	require.Equal(t, kedaSum, module.Sum)
	return module.Dir
}

// kedaSchema returns the schema of a kind from its CRD. It refuses unknown fields, which Kubernetes would drop or refuse.
func kedaSchema(t *testing.T, dir, kind string) *jsonschema.Schema {
	var crd struct {
		Spec struct {
			Group    string
			Versions []struct {
				Name   string
				Schema map[string]map[string]any
			}
		}
	}
	require.NoError(t, yaml.Unmarshal([]byte(shell.Read(t, dir, "config/crd/bases/keda.sh_"+strings.ToLower(kind)+"s.yaml")), &crd))
	require.Len(t, crd.Spec.Versions, 1)
	schema := crd.Spec.Versions[0].Schema["openAPIV3Schema"]
	refuseUnknownFields(schema)
	schema["properties"].(map[string]any)["apiVersion"] = map[string]any{"const": crd.Spec.Group + "/" + crd.Spec.Versions[0].Name}
	compiler := jsonschema.NewCompiler()
	require.NoError(t, compiler.AddResource(kind, schema))
	compiled, err := compiler.Compile(kind)
	require.NoError(t, err)
	return compiled
}

func refuseUnknownFields(schema map[string]any) {
	if items, ok := schema["items"].(map[string]any); ok {
		refuseUnknownFields(items)
	}
	properties, _ := schema["properties"].(map[string]any)
	for _, field := range properties {
		schema["additionalProperties"] = false
		refuseUnknownFields(field.(map[string]any))
	}
}

// triggerProblems checks what the CRD leaves open: the parameters of each type of trigger.
func triggerProblems(t *testing.T, dir, text string) (problems []string) {
	var known struct {
		Scalers []struct {
			Type       string
			Parameters []struct {
				Name, Default string
				Optional      bool
			}
		}
	}
	require.NoError(t, json.Unmarshal([]byte(shell.Read(t, dir, "schema/generated/scalers-schema.json")), &known))
	var object struct {
		Spec struct {
			Triggers []struct {
				Type     string
				Metadata map[string]string
			}
		}
	}
	require.NoError(t, yaml.Unmarshal([]byte(text), &object))
	// That schema leaves out the parameters of authentication, which the scalers share.
	modes := regexp.MustCompile(`;authMode,.* enum=([\w;]+)`).FindStringSubmatch(shell.Read(t, dir, "pkg/scalers/authentication/authentication_types.go"))
	require.NotNil(t, modes)
	for _, trigger := range object.Spec.Triggers {
		if slices.Contains(strings.Split(modes[1], ";"), trigger.Metadata["authMode"]) {
			delete(trigger.Metadata, "authMode")
		}
		for _, scaler := range known.Scalers {
			if scaler.Type != trigger.Type {
				continue
			}
			for _, p := range scaler.Parameters {
				if trigger.Metadata[p.Name] == "" && !p.Optional && p.Default == "" {
					problems = append(problems, "missing: "+p.Name)
				}
				delete(trigger.Metadata, p.Name)
			}
		}
		for name := range trigger.Metadata {
			problems = append(problems, "unknown: "+name)
		}
	}
	return problems
}

func TestKEDA(t *testing.T) {
	dir := downloadKEDA(t)
	problems := func(text string) []string {
		var object map[string]any
		require.NoError(t, yaml.Unmarshal([]byte(text), &object))
		if err := kedaSchema(t, dir, object["kind"].(string)).Validate(object); err != nil {
			return []string{err.Error()}
		}
		return triggerProblems(t, dir, text)
	}
	var examples []string
	for _, m := range regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(shell.Read(t, root, "docs/guides/lag.md"), -1) {
		require.Empty(t, problems(m[1]), m[1])
		examples = append(examples, m[1])
	}
	files, err := filepath.Glob(filepath.Join(root, "deploy/keda/*.yaml"))
	require.NoError(t, err)
	require.Len(t, files, 3)
	for _, file := range files {
		_, text, _ := strings.Cut(shell.Read(t, file), "\n") // below its comment
		require.True(t, slices.Contains(examples, text), "docs/guides/lag.md differs from %s", file)
	}
	for right, wrong := range map[string]string{
		"v1alpha1": "v1", "maxReplicaCount": "maxReplicas", "stabilizationWindowSeconds": "window", `"1"`: "1",
		"valueLocation": "location", "metrics-api": "metrics", "bearer": "token", "authenticationRef": "authRef",
	} {
		require.NotEmpty(t, problems(strings.Replace(examples[0], right, wrong, 1)), wrong)
	}
}

package containers

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os/exec"
	"path"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

// The module with the OpenAPI file of Kubernetes. It is pinned here and not in go.mod, because
// nothing of it is compiled, and its own requirements cannot be resolved.
const (
	kubernetesModule = "k8s.io/kubernetes@v1.35.0"
	kubernetesSum    = "h1:PUOojD8c8E3csMP5NX+nLLne6SGqZjrYCscptyBfWMY="
)

// downloadModule returns the directory of a module.
func downloadModule(t *testing.T, name, sum string) string {
	download := exec.Command("go", "mod", "download", "-json", name)
	download.Dir = t.TempDir()
	out, err := download.Output()
	require.NoError(t, err, "%s", out)
	var module struct{ Dir, Sum string }
	require.NoError(t, json.Unmarshal(out, &module))
	require.Equal(t, sum, module.Sum)
	return module.Dir
}

func kubernetesSchemas(t *testing.T) *jsonschema.Compiler {
	dir := downloadModule(t, kubernetesModule, kubernetesSum)
	var api struct{ Definitions map[string]any }
	require.NoError(t, json.Unmarshal([]byte(readFile(t, dir, "api/openapi-spec/swagger.json")), &api))
	for _, definition := range api.Definitions {
		switch d := definition.(map[string]any); {
		case d["properties"] != nil:
			d["additionalProperties"] = false
		case d["format"] == "int-or-string":
			d["type"] = []any{"integer", "string"}
		}
	}
	// In kubectl apply, a null deletes a field. The schemas do not describe that.
	api.Definitions["io.k8s.api.apps.v1.RollingUpdateStatefulSetStrategy"].(map[string]any)["type"] = []any{"object", "null"}

	c := jsonschema.NewCompiler()
	c.DefaultDraft(jsonschema.Draft4)
	require.NoError(t, c.AddResource("kubernetes.json", map[string]any{"definitions": api.Definitions}))
	return c
}

// validate rejects unknown, repeated and missing fields, and wrong types.
func validate(schemas *jsonschema.Compiler, document string) error {
	text, err := yaml.YAMLToJSONStrict([]byte(document))
	if err != nil {
		return err
	}
	var head struct{ APIVersion, Kind string }
	if err := json.Unmarshal(text, &head); err != nil {
		return err
	}
	group, version := path.Split(head.APIVersion)
	if group == "" {
		group = "core"
	}
	group = strings.TrimSuffix(path.Clean(group), ".authorization.k8s.io")
	schema, err := schemas.Compile(fmt.Sprintf("kubernetes.json#/definitions/io.k8s.api.%s.%s.%s", group, version, head.Kind))
	if err != nil {
		return err
	}
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if err != nil {
		return err
	}
	return schema.Validate(value)
}

func TestChartMatchesTheSchemas(t *testing.T) {
	all := renderDocuments(t, "image: flotilla")
	schemas := kubernetesSchemas(t)
	for _, document := range all {
		require.NoError(t, validate(schemas, document))
	}

	stores := renderDocuments(t, "image: flotilla", "--show-only=templates/store.yaml")
	for right, wrong := range map[string]string{
		"readinessProbe": "readinessprobe", "replicas: 3": "replicas: three", "runAsGroup": "runAsUser", "maxSkew: 1": "", "apps/v1": "apps/v2",
	} {
		require.Error(t, validate(schemas, strings.Replace(stores[len(stores)-1], right, wrong, 1)), right)
	}
}

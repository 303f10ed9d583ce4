package apiv1_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/internal/policyfield"
)

// The mappings panic without the member. This test is not parallel, so that it names the cause first.
func TestPolicyModels_HaveEveryField(t *testing.T) {
	for _, model := range []reflect.Type{reflect.TypeFor[apiv1.Policy](), reflect.TypeFor[apiv1.PolicySettings]()} {
		members := map[string]bool{}
		for field := range model.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			members[name] = true
		}
		for _, f := range policyfield.All() {
			if !members[f.Name] {
				t.Errorf("add %s to the schema %s in api/openapi.yaml, and run make generate", f.Name, model.Name())
			}
		}
	}
}

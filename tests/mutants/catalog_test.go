//go:build mutants

package mutants

import "testing"

// TestCatalogMutants plants the bugs of the scheduler's catalog. Every mutant must be seen.
func TestCatalogMutants(t *testing.T) {
	s := &suite{"the catalog of keyspaces", "catalog-mutants", "catalog.go", Catalog, nil, []rig{
		{name: "unit", pkg: "./scheduler/internal/catalog", run: ".", args: []string{"-test.failfast"}, below: []string{"scheduler"}},
		{name: "cluster", pkg: "./tests/keyspaces", run: "TestCatalog", below: []string{"raftstore", "scheduler/internal/catalog/storedata"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

//go:build mutants

package mutants

import "testing"

func TestDoctorMutants(t *testing.T) {
	(&suite{"flotilla doctor", "doctor-mutants", "doctor.go", Doctor, nil, []rig{
		{name: "unit", pkg: "./cmd/flotilla/internal/doctor", run: ".", args: brief},
	}}).run(t)
}

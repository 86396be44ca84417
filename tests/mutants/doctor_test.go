package mutants

import "testing"

func TestDoctorFitsTheSource(t *testing.T) { requireFits(t, Doctor) }

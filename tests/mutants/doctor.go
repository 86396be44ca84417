package mutants

// Doctor are the mutants of flotilla doctor.
var Doctor = []Mutant{
	{"leaves-its-file", "the measurement leaves a file, for which a server rejects the directory", "cmd/flotilla/internal/doctor/disk.go",
		"if os.Remove(file.Name()) != nil {", "if false {"},
	{"delay-as-offset", "a slow request counts as a difference of the clocks", "cmd/flotilla/internal/doctor/clock.go",
		"r.theirs.Sub(r.received)", "r.theirs.Sub(r.sent)"},
}

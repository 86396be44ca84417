package wrong

var lab9Cluster = []Solution{
	{Step: "9e.1", Name: "process-splits-without-rows", What: "clears the range of the new region in a split",
		File: "lab9/split.go", Old: "Replicas: []machine.Replica{r, created}", New: "Clear: left, Replicas: []machine.Replica{r, created}"},
	{Step: "9e.2", Name: "process-splits-without-accounts", What: "clears the range of the new region in a split",
		File: "lab9/split.go", Old: "Replicas: []machine.Replica{r, created}", New: "Clear: left, Replicas: []machine.Replica{r, created}"},
	{Step: "9e.2", Name: "process-loses-updates", What: "runs a lab 6 that finds no write conflict",
		File: "lab6/steps.go", Old: "return suite.ErrConflict", New: ""},
}

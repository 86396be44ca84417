package main

// leastScale leaves the smallest state more keys than a page has, or than callers update at once.
const leastScale = 0.005

// A sizeState is the data that the clusters hold while they are measured, and their conditions.
type sizeState struct {
	name, title string
	keys        int

	small   bool // the values have 100 bytes instead of 2 to 8 KiB
	native  bool // the load uses Flotilla's own API
	pods    bool // the values are pods, which only kube-apiserver reads
	limited bool // each host is in a cgroup
	alone   bool // there is no second cluster
	copies  bool // the data is also backed up, restored and imported, and a host is replaced

	goals map[string]sizeGoal // by the names of the figures
}

const (
	objectsState = "objects"
	keysState    = "keys"
)

var sizeStates = []sizeState{
	{
		name: objectsState, title: "objects of 2 to 8 KiB", keys: 400_000, copies: true,
		goals: map[string]sizeGoal{
			"load: seconds":                {most: 0.9},
			"load: written on a host, MiB": {most: 1},
			"count: seconds":               {most: 0.5},
			"page: seconds":                {most: 0.7},
			"keys: seconds":                {most: 1.5},
			"list: seconds":                {most: 0.7},
			"list: CPU seconds":            {most: 1.1},
			"gets: a second":               {least: 1.5},
			"updates: a second":            {least: 2},
			"restore: MiB a second":        {least: 2, of: earlierBinary},
			"import: MiB a second":         {least: 2, of: earlierBinary},
		},
	},
	{
		name: "limited", title: "objects of 2 to 8 KiB, with each host in a cgroup", keys: 400_000, limited: true,
		goals: map[string]sizeGoal{
			"gets: a second":    {least: 1},
			"updates: a second": {least: 1},
			killedFigure:        {of: nothing},
		},
	},
	{
		name: "beyond", title: "objects of 2 to 8 KiB, without etcd", keys: 1_600_000, alone: true, copies: true,
		goals: map[string]sizeGoal{
			"gets: a second":        {least: 0.8, of: fewerObjects},
			"updates: a second":     {least: 0.8, of: fewerObjects},
			"restore: MiB a second": {least: 2, of: earlierBinary},
			"import: MiB a second":  {least: 2, of: earlierBinary},
		},
	},
	{name: keysState, title: "keys with 100 bytes", keys: 10_000_000, small: true, goals: smallKeyGoals},
	{
		name: "native", title: "keys with 100 bytes, through Flotilla's own API", keys: 10_000_000,
		small: true, native: true, alone: true, goals: smallKeyGoals,
	},
	{
		name: "pods", title: "pods of 2 to 8 KiB, under kube-apiserver", keys: 150_000, pods: true,
		goals: map[string]sizeGoal{"apiserver: seconds": {most: 0.8}},
	},
}

var smallKeyGoals = map[string]sizeGoal{
	"after loading: memory, MiB": {most: 0.5},
	"afterwards: memory, MiB":    {most: 0.5},
}

func (s sizeState) data(scale float64) dataset {
	return dataset{keys: int(float64(s.keys) * scale), small: s.small}
}

// A sizeGoal limits a figure, as a multiple of a baseline. It has either least or most.
type sizeGoal struct {
	least, most float64
	of          baseline
}

type baseline int

const (
	etcdsFigure   baseline = iota
	fewerObjects           // our figure in the state objects
	earlierBinary          // our figure in the file of -before
	nothing                // the figure must be 0
)

package health

// AdviceKind says what an Advice is about.
type AdviceKind int

// The kinds of Advice.
const (
	LabelMissing      AdviceKind = iota // stores lack a location label
	LabelUnused                         // the stores differ in a label that is no location label
	LocationShared                      // replicas of a region share the widest location
	LeaderZoneUnknown                   // no store is in a zone of replication.leader-zones
	IsolationUnmet                      // there are fewer places at replication.isolation-level than replicas
)

// Advice is a warning about locations, in its parts.
type Advice struct {
	Kind    AdviceKind
	Label   string // the key that is missing
	Text    string
	Command string // empty if no command helps
}

// String returns the sentence for Report.Warnings.
func (a Advice) String() string {
	switch {
	case a.Command == "":
		return a.Text
	case a.Kind == LocationShared:
		return a.Text + ": " + a.Command + " shows what a move waits for"
	}
	return a.Text + ": run " + a.Command
}

package quorum

// Ballot is one voter's response.
type Ballot uint8

const (
	Open Ballot = iota // nothing yet
	Yes
	No
)

// Result is the outcome of a vote.
type Result uint8

const (
	Pending Result = iota // the open ballots decide
	Won
	Lost
)

func (r Result) String() string {
	switch r {
	case Won:
		return "won"
	case Lost:
		return "lost"
	default:
		return "pending"
	}
}

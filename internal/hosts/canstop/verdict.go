package canstop

// Verdict is the result of a check. Programs read it as JSON.
type Verdict struct {
	CanStop bool   `json:"can_stop"`
	Reason  string `json:"reason,omitempty"`
	Advice  string `json:"advice,omitempty"`

	// Permanent means that waiting does not help, because there are too few voters.
	Permanent bool `json:"permanent,omitempty"`

	// Warning says what could not be checked.
	Warning string `json:"warning,omitempty"`

	// Together confirms that the check has left out the other stores that the request has named.
	// Only the commands of 0.6.0 read it.
	Together bool `json:"together,omitempty"`
}

// StopsToo is the problem of a voter that stops together with the checked one.
const StopsToo = "stops too"

// minVoters is the size of the smallest group that can spare a voter.
const minVoters = 3

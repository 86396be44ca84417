package canstop

import "time"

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
	// Earlier releases ignore them.
	Together bool `json:"together,omitempty"`
}

// StopsToo is the problem of a voter that stops together with the checked one.
const StopsToo = "stops too"

// OlderReleasePause is the time between two surveys of stores that cannot test their links. With
// the default time-outs, a replica that has lost its leader campaigns by then, even if it was
// hibernating, and one that has restarted votes again.
const OlderReleasePause = 3 * time.Second

const olderReleaseWarning = "some processes run an older release, so the links between them were not tested"

// minVoters is the size of the smallest group that can spare a voter.
const minVoters = 3

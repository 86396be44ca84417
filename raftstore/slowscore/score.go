package slowscore

import "time"

// Score says how slow a store has become: 1 is well, 100 is as bad as it gets. It is a
// function of what it is told and of nothing else.
//
// In every interval the part of the observations that were late raises the score, up to
// double when a tenth or more did; an interval without any lowers it, so that the
// worst score is gone after slowRecovery.
type Score struct {
	limit       time.Duration
	score       float64
	late, total int
}

const (
	worstSlowScore = 100
	slowPart       = 0.1
	slowRecovery   = 5 * time.Minute
)

// New makes a score of writes that should not take longer than limit.
func New(limit time.Duration) *Score { return &Score{limit: limit, score: 1} }

// Observe takes the latency of one write.
func (s *Score) Observe(took time.Duration) { s.Count(took > s.limit) }

// Count takes one observation.
func (s *Score) Count(late bool) {
	s.total++
	if late {
		s.late++
	}
}

// Pass ends an interval of that length and returns the score.
func (s *Score) Pass(interval time.Duration) uint64 {
	if s.late > 0 {
		part := min(float64(s.late)/float64(s.total)/slowPart, 1)
		s.score = min(s.score*(1+part), worstSlowScore)
	} else {
		s.score = max(s.score-worstSlowScore*float64(interval)/float64(slowRecovery), 1)
	}
	s.late, s.total = 0, 0
	return uint64(s.score)
}

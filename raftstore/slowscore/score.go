package slowscore

import "time"

// Score rates how slow a store is, from 1 to 100. It depends only on its observations.
//
// An interval with late observations raises the score, and doubles it if a tenth or more
// were late. An interval without any lowers it, so that the worst score returns to 1 within
// slowRecovery.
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

// New returns a Score for which a write is late if it takes longer than limit.
func New(limit time.Duration) *Score { return &Score{limit: limit, score: 1} }

// Observe records the latency of one write.
func (s *Score) Observe(took time.Duration) { s.Count(took > s.limit) }

// Count records one observation.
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

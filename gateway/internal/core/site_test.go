package core

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
)

func promoted(number uint64) keyspace.Standby {
	return keyspace.Standby{Promotion: keyspace.Promotion{Number: number}}
}

var following = keyspace.Standby{Role: keyspace.Following}

func choiceOf(t *testing.T, header string) SiteChoice {
	if header == "" {
		return SiteChoice{}
	}
	choice, err := ParseSiteChoice([]string{header})
	require.NoError(t, err)
	return choice
}

func (r *catalogRig) expectAdmission(header, code string, wait time.Duration) {
	r.t.Helper()
	began := time.Now()
	assert.Equal(r.t, code, codeOf(r.admit(r.t.Context(), choiceOf(r.t, header))), header)
	assert.Equal(r.t, wait, time.Since(began), header)
}

func TestSiteServesOnlyTheRequestsThatChooseIt(t *testing.T) {
	two := keyspace.Promotion{Number: 2}
	for name, c := range map[string]struct {
		standby keyspace.Standby
		serves  []string
		header  []string
	}{
		"never promoted":    {keyspace.Standby{}, []string{"", "any", "0"}, []string{"0"}},
		"promoted":          {promoted(2), []string{"", "any", "2"}, []string{"2"}},
		"unchecked":         {keyspace.Standby{Promotion: two, Unchecked: true}, []string{""}, nil},
		"rehearsal":         {keyspace.Standby{Promotion: two, Rehearsal: true}, []string{"", "rehearsal"}, nil},
		"demoted rehearsal": {keyspace.Standby{Role: keyspace.Demoted, Rehearsal: true}, nil, nil},
		"demoted":           {keyspace.Standby{Role: keyspace.Demoted, Promotion: two}, nil, nil},
		"standby":           {following, nil, nil},
		"promoting":         {keyspace.Standby{Role: keyspace.Promoting}, nil, nil},
	} {
		s := (*site)(nil).after(&keyspace.Catalog{Standby: c.standby})
		var serves []string
		for _, header := range []string{"", "any", "rehearsal", "0", "1", "2", "3"} {
			if err := choiceOf(t, header).check(s); err == nil {
				serves = append(serves, header)
			} else {
				assert.Equal(t, errcode.NotServing, Describe(err).Code, name)
			}
		}
		assert.Equal(t, c.serves, serves, name)
		assert.Equal(t, c.header, s.header, name)
	}
}

func TestMalformedChoiceOfASiteIsInvalid(t *testing.T) {
	for _, values := range [][]string{{""}, {"Any"}, {"-1"}, {"+1"}, {"1.0"}, {"1, 2"}, {"18446744073709551616"}, {"1", "1"}} {
		assert.Equal(t, errcode.InvalidRequest, codeOf(ParseSiteChoice(values)), "%q", values)
	}
}

func TestAdmissionByAFreshCopyCostsNothing(t *testing.T) {
	withCatalog(t, catalogResponse{standby: promoted(2)}, func(t *testing.T, r *catalogRig) {
		r.expectAdmission("any", "ok", rejectionPause)
		advance(catalogLife + time.Millisecond)

		ctx, header, fetches := t.Context(), []string{"2"}, r.fetches.Load()
		require.Zero(t, testing.AllocsPerRun(100, func() {
			choice, _ := ParseSiteChoice(header)
			if _, err := r.admit(ctx, choice); err != nil || r.Promotion() == nil {
				t.Fail()
			}
		}))
		require.Equal(t, fetches, r.fetches.Load())
	})
}

func TestRejectionNeedsANewCopy(t *testing.T) {
	withCatalog(t, catalogResponse{standby: following}, func(t *testing.T, r *catalogRig) {
		r.expectAdmission("any", errcode.NotServing, rejectionPause)
		r.respond(catalogResponse{standby: promoted(1)})
		r.expectAdmission("1", "ok", rejectionPause)

		// However many requests are rejected, the scheduler gets few questions.
		before, began := r.fetches.Load(), time.Now()
		var clients sync.WaitGroup
		for range 100 {
			clients.Go(func() {
				for range 10 {
					assert.Equal(t, errcode.NotServing, codeOf(r.admit(t.Context(), SiteChoice{chooseNumber, 2})))
				}
			})
		}
		clients.Wait()
		require.LessOrEqual(t, r.fetches.Load()-before, int64(time.Since(began)/rejectionPause)+1)
	})
}

// A gateway that was paused may have missed a switch to the other site and back.
func TestOldCopyAdmitsNoNumber(t *testing.T) {
	withCatalog(t, catalogResponse{standby: promoted(1)}, func(t *testing.T, r *catalogRig) {
		r.expectAdmission("1", "ok", rejectionPause)
		r.respond(catalogResponse{standby: promoted(3)})
		advance(siteLife)
		r.expectAdmission("1", errcode.NotServing, rejectionPause)
	})
}

func TestLastCopyDecidesInAnOutageButTheProbeFails(t *testing.T) {
	withCatalog(t, outage, func(t *testing.T, r *catalogRig) {
		r.expectAdmission("", "ok", 0)
		r.expectAdmission("any", errcode.Unavailable, fetchTimeout)
		require.ErrorIs(t, r.CheckSite(), errSiteUnknown)

		r.respond(catalogResponse{standby: promoted(1)})
		r.expectAdmission("1", "ok", rejectionPause)
		r.respond(outage)
		r.expectAdmission("2", errcode.NotServing, rejectionPause+fetchTimeout)
		r.expectAdmission("2", errcode.NotServing, 0)
		require.NoError(t, r.CheckSite(), "an election must not disconnect the clients of a load balancer")

		advance(catalogPatience)
		require.ErrorIs(t, r.CheckSite(), errSiteUnknown)
		r.expectAdmission("1", "ok", 0)
	})
}

func TestWatchEndsWhenItsSiteChanges(t *testing.T) {
	unchecked := keyspace.Standby{Promotion: keyspace.Promotion{Number: 1}, Unchecked: true}
	for _, c := range []struct {
		header string
		next   keyspace.Standby
		ends   bool
	}{
		{"", following, true}, {"", promoted(3), true}, {"any", promoted(3), true}, {"1", unchecked, true},
		{"", unchecked, false}, {"1", promoted(1), false},
	} {
		withCatalog(t, catalogResponse{standby: promoted(1)}, func(t *testing.T, r *catalogRig) {
			r.expectAdmission("1", "ok", rejectionPause)
			call := &Call{service: &Service{catalog: r.Catalog}, choice: choiceOf(t, c.header)}
			ctx, end := context.WithCancelCause(t.Context())
			defer end(nil)
			go call.endAtSwitch(ctx, r.state.Load().site, end)

			r.respond(catalogResponse{standby: c.next})
			require.NoError(t, r.permissionsError(false))
			advance(time.Millisecond)
			require.Equal(t, c.ends, codeOf(0, context.Cause(ctx)) == errcode.NotServing, "%+v", c)
		})
	}
}

func TestWriteThatMayHaveTakenEffectIsNeverNotServing(t *testing.T) {
	withCatalog(t, catalogResponse{standby: following}, func(t *testing.T, r *catalogRig) {
		service := &Service{catalog: r.Catalog}
		report := func(err error) Failure {
			return Describe(service.PreferNotServing(SiteChoice{}, (&Call{service: service}).afterRefusal(t.Context(), err)))
		}

		refused := &client.Refused{Op: "prewrite", Reason: (&keyspace.Catalog{Standby: following}).CheckServing().Error()}
		require.Equal(t, errcode.NotServing, report(refused).Code)
		require.Regexp(t, "^this cluster is a standby", report(refused).Message)

		denied := &client.Refused{Op: "prewrite", Reason: keyspace.Denied.Errorf("no").Error()}
		require.Equal(t, errcode.NotServing, report(denied).Code)
		for _, cause := range []error{refused, denied} {
			require.Equal(t, errcode.OutcomeUnknown, report(&client.OutcomeUnknown{Op: "batch", Cause: cause}).Code)
		}
	})
}

package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

const (
	// siteLife is the age up to which a copy admits requests. It exceeds the interval of the gateway's
	// own fetches, so that no request waits, and is too short for a switch to the other site and back.
	siteLife = 2 * catalogLife

	// rejectionPause is the least time between two fetches that rejected requests cause.
	rejectionPause = 100 * time.Millisecond
)

// site is what a catalog says about the cluster's place in a pair. It is never changed, and a fetch
// that finds the same facts keeps it.
type site struct {
	siteFacts
	notServing error         // of keyspace.Catalog.CheckServing
	notChosen  error         // of keyspace.Catalog.CheckSite
	header     []string      // the value of PromotionHeader; nil unless notChosen is nil
	replaced   chan struct{} // closed when the copy has another site
}

type siteFacts struct {
	role                         keyspace.Role
	number                       uint64
	rehearsal, unchecked, unused bool
}

// after returns the site of a fetched catalog. s is nil before the first fetch.
func (s *site) after(c *keyspace.Catalog) *site {
	facts := siteFacts{c.Standby.Role, c.Standby.Promotion.Number, c.Standby.Rehearsal, c.Standby.Unchecked, c.Standby.Unused}
	if s != nil && s.siteFacts == facts {
		return s
	}

	next := &site{
		siteFacts: facts, notServing: withoutReason(c.CheckServing()), notChosen: withoutReason(c.CheckSite()),
		replaced: make(chan struct{}),
	}
	if next.notChosen == nil {
		next.header = []string{strconv.FormatUint(facts.number, 10)}
	}
	return next
}

// withoutReason drops the words about a keyspace, with which a site's refusal begins only for TiKV's clients.
func withoutReason(err error) error {
	if r, is := errors.AsType[*keyspace.Refusal](err); is {
		return errcode.New(errcode.NotServing, r.Detail)
	}
	return err
}

// PromotionHeader has a SiteChoice in a request. In a response, it has the number of the promotion by
// which the site serves.
const PromotionHeader = "Flotilla-Promotion"

// SiteChoice says which site of a pair may serve a request. The zero value accepts every cluster that
// serves, also as a rehearsal.
type SiteChoice struct {
	kind   choiceKind
	number uint64 // for chooseNumber
}

type choiceKind uint8

const (
	chooseNothing choiceKind = iota
	chooseAny
	chooseNumber
	chooseRehearsal
)

// ParseSiteChoice reads the values of a request's PromotionHeader.
func ParseSiteChoice(values []string) (SiteChoice, error) {
	switch {
	case len(values) == 0:
		return SiteChoice{}, nil
	case len(values) > 1:
		return SiteChoice{}, Invalid("%s is given twice", PromotionHeader)
	case values[0] == "any":
		return SiteChoice{kind: chooseAny}, nil
	case values[0] == "rehearsal":
		return SiteChoice{kind: chooseRehearsal}, nil
	}

	number, err := strconv.ParseUint(values[0], 10, 64)
	if err != nil {
		return SiteChoice{}, Invalid("%s must be any, rehearsal, or the number from an earlier response", PromotionHeader)
	}
	return SiteChoice{chooseNumber, number}, nil
}

var errNoRehearsal = errcode.New(errcode.NotServing,
	"the request is for a rehearsal, but this cluster serves the real applications: use the other site")

// check returns an error with the code not_serving unless the site may serve the request.
func (c SiteChoice) check(s *site) error {
	switch {
	case c.kind == chooseNothing, c.kind == chooseRehearsal && s.rehearsal:
		return s.notServing
	case c.kind == chooseRehearsal:
		return cmp.Or(s.notServing, errNoRehearsal)
	case c.kind == chooseNumber && s.notChosen == nil:
		return s.checkNumber(c.number)
	}
	return s.notChosen
}

func (s *site) checkNumber(wanted uint64) error {
	if s.number == wanted {
		return nil
	}

	advice := "the other site has taken its place, so use that site"
	if s.number > wanted {
		advice = "the sites have switched, so begin again with the new number"
	}
	return errcode.New(errcode.NotServing,
		fmt.Sprintf("this cluster serves by promotion %d, but the request is for promotion %d: %s", s.number, wanted, advice))
}

// admit returns the site that serves a request, or nil if the request makes no choice and the gateway
// has no copy. The stores then decide alone.
func (c *Catalog) admit(ctx context.Context, choice SiteChoice) (*site, error) {
	s := c.state.Load()
	switch fits := s.site != nil && choice.check(s.site) == nil; {
	case choice.kind == chooseNothing && (fits || s.site == nil):
		return s.site, nil
	case fits && time.Since(s.checked) < siteLife:
		return s.site, nil
	}

	s, err := c.renewSite(ctx)
	switch {
	case err != nil:
		return nil, err
	case s.site == nil:
		return nil, unavailable("the gateway does not know whether this site serves: %v", s.err)
	}
	return s.site, choice.check(s.site)
}

// renewSite returns a state that was fetched after the call. During an outage, it returns the last
// state at once, because a client should not wait for a timeout before it tries the other site.
func (c *Catalog) renewSite(ctx context.Context) (*catalogState, error) {
	if s := c.state.Load(); s.err != nil && s.site != nil {
		c.renewBriefly()
		return c.state.Load(), nil
	}

	s := c.awaitFetch(ctx, rejectionPause)
	if s == nil {
		return nil, errcode.New(errcode.FromContext(ctx.Err()), "the call ended before the gateway knew whether this site serves")
	}
	return s, nil
}

// CheckSite returns nil if a load balancer should send requests to this site. Anybody can cause this
// call, so it starts no fetch before the copy is due for one.
func (c *Catalog) CheckSite() error {
	c.renewBriefly()

	s := c.state.Load()
	if s.site == nil || time.Since(s.fetchedAt) >= catalogPatience {
		return errSiteUnknown
	}
	return s.site.notChosen
}

var errSiteUnknown = unavailable("the gateway reaches no scheduler, and cannot know whether this site serves")

// Promotion returns the value of PromotionHeader for a response, or nil. The caller must not change it.
func (c *Catalog) Promotion() []string {
	if s := c.state.Load().site; s != nil {
		return s.header
	}
	return nil
}

// ShouldBeChosen reports whether the last copy lets clients choose this site, or there is no copy.
func (c *Catalog) ShouldBeChosen() bool {
	s := c.state.Load().site
	return s == nil || s.notChosen == nil
}

package core

import (
	"cmp"
	"context"
	"errors"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
)

// ChooseSite lets the call fail with not_serving unless the site fits the choice.
func (c *Call) ChooseSite(choice SiteChoice) { c.choice = choice }

// Promotion returns the value of PromotionHeader for the call's response, or nil. It is that of the
// site which has admitted the call, even if the role has changed since.
func (c *Call) Promotion() []string {
	if s := c.site.Load(); s != nil {
		return s.header
	}
	return c.service.catalog.Promotion()
}

// checkSite precedes everything that the call does in the cluster.
func (c *Call) checkSite(ctx context.Context) error {
	s, err := c.service.catalog.admit(ctx, c.choice)
	c.site.Store(s)
	return err
}

// afterRefusal handles an error of the cluster. If a store has learned of a demotion before the gateway,
// it renews the copy, so that the response does not claim that the site serves.
func (c *Call) afterRefusal(ctx context.Context, err error) error {
	// The cause of an unknown outcome may be the refusal of a later attempt or step.
	refused, is := errors.AsType[*client.Refused](err)
	if !is || client.IsOutcomeUnknown(err) {
		return err
	}
	refusal := keyspace.ParseRefusal(refused.Reason)
	if refusal == nil || refused.Code() != errcode.NotServing {
		return err
	}

	c.site.Store(nil)
	_, _ = c.service.catalog.renewSite(ctx) // the store's word is enough
	return withoutReason(refusal)
}

// endAtSwitch ends a watch when the site may no longer serve it, unless ctx ends first. The stores know
// neither the watch's choice nor the number with which the watch began.
func (c *Call) endAtSwitch(ctx context.Context, first *site, end func(cause error)) {
	for s := first; ; {
		select {
		case <-ctx.Done():
			return
		case <-s.replaced:
		}

		s = c.service.catalog.state.Load().site
		if err := cmp.Or(c.choice.check(s), s.checkNumber(first.number)); err != nil {
			c.site.Store(s)
			end(err)
			return
		}
	}
}

// PreferNotServing replaces the rejection of a credential by not_serving if the site does not serve
// anyway, because a standby may not know a new token yet. The probe /serving tells anybody as much.
// The caller may be unknown, so the copy is not renewed.
func (s *Service) PreferNotServing(choice SiteChoice, err error) error {
	known := s.catalog.state.Load().site
	if known == nil || errors.Is(err, ErrNoCredential) {
		return err
	}

	if mismatch := choice.check(known); mismatch != nil && Describe(err).Code == errcode.PermissionDenied {
		return mismatch
	}
	return err
}

package keyspaceapi

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog"
)

// PDKeyspace is a keyspace in PD's JSON.
type PDKeyspace struct {
	ID             uint32            `json:"id"`
	Name           string            `json:"name"`
	State          keyspace.State    `json:"state"`
	CreatedAt      int64             `json:"created_at,omitempty"`
	StateChangedAt int64             `json:"state_changed_at,omitempty"`
	Config         map[string]string `json:"config,omitempty"`
}

// PDPage is a part of the list of keyspaces.
type PDPage struct {
	Keyspaces []*PDKeyspace `json:"keyspaces"`
	Next      string        `json:"next_page_token"` // empty on the last page
}

// PDCreation is the request for a new keyspace.
type PDCreation struct {
	Name   string            `json:"name"`
	Config map[string]string `json:"config"`
}

// PDState is the request for another state, in upper or lower case.
type PDState struct {
	State string `json:"state"`
}

// PDConfig is the request to set entries of a configuration, and to delete those that are nil.
type PDConfig struct {
	Config        map[string]*string `json:"config"`
	Preconditions map[string]*string `json:"preconditions"`
}

// PDList returns a page of keyspaces. Both parameters are numbers, or empty.
func (s Service) PDList(token, limit string) (*PDPage, error) {
	start, badToken := parseNumber("page_token", cmp.Or(token, "0"))
	most, badLimit := parseNumber("limit", cmp.Or(limit, "0"))
	v, err := s.view()
	if err := cmp.Or(badToken, badLimit, err); err != nil {
		return nil, err
	}
	page := &PDPage{Keyspaces: []*PDKeyspace{}}
	found, next := v.from(start, most)
	for _, k := range found {
		page.Keyspaces = append(page.Keyspaces, pdJSON(k))
	}
	if next != 0 {
		page.Next = fmt.Sprint(next)
	}
	return page, nil
}

// PDShow returns the keyspace that has a name.
func (s Service) PDShow(name string) (*PDKeyspace, error) { return pdResult(s.load(name)) }

// PDShowID returns the keyspace that has an id.
func (s Service) PDShowID(text string) (*PDKeyspace, error) {
	id, err := parseNumber("id", text)
	if err != nil {
		return nil, err
	}
	return pdResult(s.loadID(id))
}

// PDCreate creates a keyspace of API V2 with both kinds of keys, because PD's request names no kind,
// and TiKV's clients may use either.
func (s Service) PDCreate(ctx context.Context, req PDCreation) (*PDKeyspace, error) {
	return pdResult(s.Keeper.Create(ctx, catalog.Spec{Name: req.Name, Config: req.Config}))
}

// PDSetState changes the state of a keyspace.
func (s Service) PDSetState(ctx context.Context, name string, req PDState) (*PDKeyspace, error) {
	k, err := s.load(name)
	if err != nil {
		return nil, err
	}
	return pdResult(s.setPDState(ctx, k.ID, strings.ToUpper(req.State)))
}

// PDSetConfig changes the configuration of a keyspace.
func (s Service) PDSetConfig(ctx context.Context, name string, req PDConfig) (*PDKeyspace, error) {
	if len(req.Preconditions) > 0 {
		return nil, invalidf("Flotilla does not check preconditions: send the change without them")
	}

	// PD's clients cannot load a prefix keyspace, but restores set its history through this route.
	_, k, err := s.named(name)
	if err != nil || k.V2() {
		k, err = s.load(name)
	}
	if err != nil {
		return nil, err
	}
	return pdResult(s.Keeper.SetConfig(ctx, k.ID, req.Config))
}

func parseNumber(what, text string) (uint32, error) {
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		return 0, invalidf("%s %.40q is not a whole number from 0 to 4294967295", what, text)
	}
	return uint32(n), nil
}

func pdResult(k *keyspace.Keyspace, err error) (*PDKeyspace, error) {
	if err != nil {
		return nil, err
	}
	return pdJSON(k), nil
}

func pdJSON(k *keyspace.Keyspace) *PDKeyspace {
	return &PDKeyspace{ID: k.ID, Name: k.Name, State: k.State, CreatedAt: k.CreatedAt, StateChangedAt: k.StateChangedAt, Config: k.Config}
}

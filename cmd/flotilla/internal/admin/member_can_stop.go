package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/hosts/canstop"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// memberSurveyTimeout covers a member's probes of the others, which take up to a second.
const memberSurveyTimeout = 3 * time.Second

func memberCanStop(con *command.Console, f *clusterFlags) *cobra.Command {
	return canStopCommand(con, f, "member", f.checkMember, &cobra.Command{
		Use:   "can-stop NAME|ID",
		Short: "Check that a majority remains without a member",
		Long: `Check that the schedulers keep a majority if this member stops now. The command calls each of the
others at its client URL. They count if they have caught up with the leader and reach each other.`,
		Args: cobra.MatchAll(cobra.ExactArgs(1), func(_ *cobra.Command, args []string) error {
			if args[0] == "" {
				return errors.New("the name of the member is empty")
			}
			return nil
		}),
	})
}

func (f *clusterFlags) checkMember(ctx context.Context, api *admin.Client, name string) (canstop.Verdict, error) {
	return f.checkMemberWith(ctx, api, name, nil)
}

// checkMemberWith checks one of several members that stop together.
func (f *clusterFlags) checkMemberWith(ctx context.Context, api *admin.Client, name string, together []uint64) (canstop.Verdict, error) {
	list, _, err := api.Members(ctx)
	if err != nil {
		return canstop.Verdict{}, err
	}
	at := slices.IndexFunc(list.Members, func(m *admin.Member) bool { return m.Name == name || fmt.Sprint(m.MemberID) == name })
	if at < 0 {
		return canstop.Verdict{}, command.Advise(command.NotFound("member "+name), "flotilla member list")
	}
	id := list.Members[at].MemberID

	members := slices.DeleteFunc(list.Members, func(m *admin.Member) bool { return m.Learner })
	voters := make([]canstop.Member, len(members))
	var surveys sync.WaitGroup
	for i, m := range members {
		voter := &voters[i]
		voter.ID, voter.Name = m.MemberID, m.Name
		if m.MemberID == id || slices.Contains(together, m.MemberID) {
			voter.Problem = canstop.StopsToo
			continue
		}
		surveys.Go(func() {
			switch err := f.surveyMember(ctx, m.ClientURLs, voter); {
			case errors.As(err, new(*url.Error)):
				voter.Problem = "does not respond at " + m.ClientURLs[0]
			case err != nil:
				voter.Problem = fmt.Sprintf("is not ready (%v)", err)
			}
		})
	}
	surveys.Wait()
	return canstop.CheckMember(id, voters), ctx.Err()
}

// surveyMember fills in what a member says about itself.
func (f *clusterFlags) surveyMember(ctx context.Context, urls []string, m *canstop.Member) error {
	if len(urls) == 0 {
		return errors.New("it has never started")
	}
	address, err := url.Parse(urls[0])
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, memberSurveyTimeout)
	defer cancel()

	return f.WithAPIAt(address.Host, func(api *admin.Client) error {
		var survey canstop.MemberSurvey
		if _, err := api.Do(ctx, http.MethodGet, "/pd/api/v1/flotilla/members/survey", nil, &survey); err != nil {
			return err
		}
		if survey.ID != m.ID {
			return fmt.Errorf("another member responds at %s", urls[0])
		}

		m.MemberSurvey = survey
		return nil
	})
}

// Plans, from staging to their end, and the replicas that are on their way.

import * as actions from "../actions";
import { own } from "../api/client";
import { usePoll } from "../api/poll";
import type { CommittedPlan, Plans } from "../api/types";
import { ActionButton } from "../parts/action-dialog";
import { Bar, Card, Empty, Loaded, Message } from "../parts/layout";
import { type State, Status } from "../parts/status";
import { bytes, count, duration, integer, moment } from "../text/numbers";
import { ChangeList, StagedPlan } from "./staged-plan";
import { TransferList } from "./transfers";

export function Changes() {
  const plans = usePoll<Plans>(own("plan"), 1000);
  const { staged, committed } = plans.data ?? {};
  const active = committed && !committed.ended;
  return (
    <>
      {active && <Committed plan={committed} />}
      {staged?.length ? (
        <StagedPlan changes={staged} blocked={active} />
      ) : (
        !active && (
          <Card title="Staged plan">
            <Loaded answer={plans}>
              {() => (
                <Empty>
                  Nothing is staged. When you drain, replace or label one of the <a href="#/stores">stores</a>, this
                  page first shows you which data would move.
                </Empty>
              )}
            </Loaded>
          </Card>
        )
      )}
      <TransferList />
      {committed && !active && <Committed plan={committed} />}
    </>
  );
}

const states: Record<CommittedPlan["state"], State> = {
  running: { tone: "info", text: "Running" },
  paused: { tone: "idle", text: "Paused" },
  stopped: { tone: "warning", text: "Stopped" },
  done: { tone: "good", text: "Done" },
  canceled: { tone: "idle", text: "Canceled" },
};

function Committed({ plan }: { plan: CommittedPlan }) {
  const { moved, left, ended } = plan;
  const { tone, text } = states[plan.state];
  const paused = plan.state === "paused";
  const all = moved.replicas + left.replicas;
  const tools = !ended && (
    <>
      <ActionButton action={paused ? actions.resumePlan : actions.pausePlan}>
        {paused ? "Resume" : "Pause"}
      </ActionButton>
      <ActionButton action={actions.cancelPlan}>Cancel</ActionButton>
    </>
  );
  return (
    <Card title={`Plan ${plan.number}`} about={<Status tone={tone}>{text}</Status>} tools={tools}>
      <div class="card-body">
        <ChangeList changes={plan.changes} />
        {!ended && <Bar part={moved.replicas / all} />}
        <p class="facts">
          {all > 0 && <span>{`${integer(moved.replicas)} of ${count(all, "replica")} moved`}</span>}
          {all > 0 && <span>{`${bytes(moved.bytes)} of ${bytes(moved.bytes + left.bytes)}`}</span>}
          {plan.state === "running" && left.seconds ? <span>about {duration(left.seconds)} left</span> : null}
          <span>began at {moment(plan.began)}</span>
          {ended && <span>ended at {moment(ended)}</span>}
        </p>
      </div>
      {plan.waits_for && <Message tone={plan.state === "stopped" ? "warning" : "info"} text={plan.waits_for} />}
      {plan.adapted && <Message tone="info" text={`the plan's moves were computed again: ${plan.adapted}`} />}
    </Card>
  );
}

package admin

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func printTransfers(w io.Writer, list *admin.Transfers) {
	if len(list.Transfers) > 0 {
		t := command.NewTable(w, "region", "from", "to", "sender", "cause", "stage", "progress", "rate", "left", "waits for")
		for _, x := range list.Transfers {
			stage, progress := x.Stage, transferProgress(x.Bytes, x.TotalBytes)
			if x.Snapshots > 1 {
				stage += fmt.Sprintf(" (snapshot %d)", x.Snapshots)
			}
			if x.Unmeasured {
				progress = "unknown: an earlier release"
			}
			t.AppendRow(table.Row{x.RegionID, storeOrDash(x.From), x.To, storeOrDash(x.Sender), x.Cause, stage, progress,
				transferRate(x.BytesPerSecond), transferTimeLeft(x.SecondsLeft), x.WaitsFor})
		}
		t.Render()
		if more := list.Total.Replicas - len(list.Transfers); more > 0 {
			fmt.Fprintf(w, "and %d more\n", more)
		}
	}
	fmt.Fprintln(w, transfersTotal(list.Total))
	for _, note := range list.Notes {
		fmt.Fprintln(w, "note: "+note)
	}
}

func transfersTotal(t admin.TransferTotal) string {
	if t.Replicas == 0 {
		return "no replica is on its way"
	}
	text := fmt.Sprintf("total: %s, %d waiting, %s", command.Count(t.Replicas, "replica"), t.Waiting, transferProgress(t.Bytes, t.TotalBytes))
	if t.BytesPerSecond > 0 {
		text += ", " + transferRate(t.BytesPerSecond)
	}
	if t.SecondsLeft > 0 {
		text += ", " + transferTimeLeft(t.SecondsLeft) + " left"
	}
	return text
}

// transferProgress returns a text such as "[###-------]  31 % of 96MiB".
func transferProgress(bytes, total int64) string {
	const width = 10
	percent := 0
	if total > 0 {
		percent = int(100 * min(max(float64(bytes)/float64(total), 0), 1))
	}
	done := percent * width / 100
	text := fmt.Sprintf("[%s%s] %3d %%", strings.Repeat("#", done), strings.Repeat("-", width-done), percent)
	if total > 0 {
		text += " of " + quantity.Size(total).Rounded()
	}
	return text
}

func transferRate(bytesPerSecond int64) string {
	if bytesPerSecond <= 0 {
		return "-"
	}
	return quantity.Size(bytesPerSecond).Rounded() + "/s"
}

func transferTimeLeft(seconds float64) string {
	if seconds <= 0 {
		return "-"
	}
	return (time.Duration(min(seconds, 1e9)+1) * time.Second).String()
}

func storeOrDash(id uint64) string {
	if id == 0 {
		return "-"
	}
	return fmt.Sprint(id)
}

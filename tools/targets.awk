# Lists the targets of makefiles for make help, and the rows of .ci/parts for make campaigns.
#
# A line "##@ topic" begins or continues a topic. "target: ## text" describes a target, and a line
# "## text" describes the next row. The variable show selects the topic whose descriptions are
# printed, or "all". Without it, only the names are printed.

/^##@ / { topic = $2 }

/^[a-z0-9-]+:.*## / {
	name = substr($0, 1, index($0, ":") - 1)
	add(name, "make " name, substr($0, index($0, "## ") + 3))
}

/^## / {
	text = substr($0, 4)
	getline
	sub(/,.*/, "", $1)
	if (topic == "benchmarks")
		sub(/^bench-/, "", $1)
	if ($3 != "-")
		text = text "; " $3 " min"
	gsub(/memory,?/, "", $4)
	gsub(/,/, ", ", $4)
	if ($4 != "-" && $4 != "")
		text = text "; needs " $4
	add($1, "NAME=" $1, text)
}

function add(name, label, text) {
	if (!(topic in names))
		topics[++count] = topic
	names[topic] = names[topic] " " name
	details[topic] = details[topic] wrap("  " label, 26, text)
}

END {
	if (show != "" && show != "all" && !(show in names)) {
		print "No topic is called " show ". These are the topics:"
		show = ""
		status = 1
	}

	for (i = 1; i <= count; i++) {
		topic = topics[i]
		if (show == "")
			printf "%s", wrap(topic ":", 13, names[topic])
		else if (show == "all" || show == topic)
			printf "%s:\n%s", topic, details[topic]
	}
	exit status
}

# wrap returns a label, and beside it a text in lines of at most 100 columns.
function wrap(label, indent, text,    words, n, j, line, lines) {
	n = split(text, words, " ")
	line = sprintf("%-" indent "s", label)
	for (j = 1; j <= n; j++) {
		if (length(line " " words[j]) > 100) {
			lines = lines line "\n"
			line = sprintf("%-" indent "s", "")
		}
		line = line " " words[j]
	}
	return lines line "\n"
}

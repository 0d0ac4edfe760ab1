# The demo in about two minutes. First, a pod died after the provider had charged the customer, so the record is still processing.
# The operator reads the alarm, tries to delete the record, looks it up, resumes it, and sees the counts fall.
# Then 400 payments are stuck, and one plan finishes them all. Nothing is deleted and nobody is charged twice.
#
# To play it with VHS, run `vhs demo.tape`. The deep tests play it against the real binary without VHS, and
# `UNSTUCK_FILM=1 cargo test --test deep the_demo_tape` regenerates docs/demo.cast and the screenshots.
Output demo.gif
Require unstuck

Set Shell bash
Set FontSize 18
Set Width 1240
Set Height 800
# Type at human speed. The console treats more than eight keys in 150 ms as a paste and ignores them.
Set TypingSpeed 60ms
Set WaitTimeout 90s

Env UNSTUCK_OPERATOR "kim"

Type "unstuck demo oom-kill"
Enter
Wait+Screen /1 Overview/
Sleep 1s

# Skip ahead until the dead pod's records count as stuck.
Hide
Wait+Screen /2 Stuck 6/
Wait+Screen /F +resume 5:/
Show

# The alarm says what happened, how much money is at risk, since when, and what to do next.
Sleep 7s
Screenshot docs/overview.png

# The stuck records, oldest first.
Type "2"
Wait+Screen /\[2 Stuck 6\]/
Sleep 4s
Screenshot docs/stuck.png

# Deleting is not possible, because the retry would then charge again.
Delete
Wait+Screen /Deleting is not possible here/
Sleep 6s
Screenshot docs/no-delete.png
Escape
Wait+Screen /\[2 Stuck 6\]/
Sleep 1s

# One record, with its timeline.
Enter
Wait+Screen /NEXT +press l to read the charge again/
Sleep 6s
Screenshot docs/record.png

# Look the payment up at the provider. This is a GET and charges nothing.
Type "l"
Wait+Screen /Looked up: charged but not recorded/
Wait+Screen /NEXT +resume/
Sleep 5s

# Resume it: the plan, the reason and ticket, the confirmation phrase, and the verified result.
Type "a"
Wait+Screen /Resume +mark as paid.*no new charge/
Sleep 2s
Type "r"
Wait+Screen /NO new charge/
Sleep 7s
Screenshot docs/plan.png
Enter
Wait+Screen /Reason \(what you saw/
Sleep 500ms
Type "pod died after the charge"
Tab
Type "INC-1"
Sleep 1s
Enter
Wait+Screen /more to type/
Sleep 2s
# The demo is seeded, so the phrase is known: environment, scope, end of the key, amount.
Type "demo shop-eu 6KWSAW EUR 75.95"
Wait+Screen /matches: Enter/
Sleep 2s
Enter
Wait+Screen /ok DONE/
Wait+Screen /ok yes +SUCCEEDED/
Sleep 6s
Screenshot docs/done.png
Enter

# One stuck record fewer, and less money at risk.
Type "1"
Wait+Screen /2 Stuck 5/
Sleep 4s

Type "q"
Wait

# A whole incident. The first screen asks the provider by itself.
Type "unstuck demo flash-sale"
Enter
Wait+Screen /1 Overview/
Hide
Wait+Screen /2 Stuck 400/
Wait+Screen /F +resume 400:/
Show
Sleep 6s

# One plan, one reason and one phrase for all of them.
Type "F"
Wait+Screen /360 +mark as paid/
Sleep 6s
Screenshot docs/group.png
Enter
Wait+Screen /Reason for all payments/
Sleep 500ms
Type "pod died during the sale"
Tab
Type "INC-2"
Sleep 1s
Enter
Wait+Screen /more to type/
Sleep 2s
Type "demo 400 EUR 53529.00"
Wait+Screen /matches: Enter/
Sleep 1s
Enter
Wait+Screen /400 +done/
Sleep 4s
Enter
Wait+Screen /2 Stuck 0/
Sleep 3s

Type "q"
Wait

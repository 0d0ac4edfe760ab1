#!/bin/sh
# Serves `unstuck ticket` with ttyd on the Unix socket $1. Each browser tab gets a process of its own.
#
# --auth-header   refuses a request that the proxy has not given a user name, and passes that name on as TTYD_USER.
# --check-origin  refuses a WebSocket that another site opens with the user's login.
# --theme dark    fits ttyd's page, whose answer about its background may come too late.
# --no-mouse      leaves the mouse to the browser, so that it selects text.
#
# Never add --url-arg, which would let the browser choose the arguments. `exec` leaves no shell to return to.
set -eu

# shellcheck disable=SC2016 # The inner shell expands TTYD_USER.
exec ttyd --interface "$1" --auth-header X-Forwarded-User --check-origin --writable --max-clients 20 \
  --client-option titleFixed=Tickets --client-option fontSize=16 --client-option disableLeaveAlert=true \
  /bin/sh -c 'UNSTUCK_OPERATOR="$TTYD_USER" exec unstuck ticket --no-mouse --theme dark'

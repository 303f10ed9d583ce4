// The console works without this script. It adds search-as-you-type, live refresh and confirmation dialogs.
document.documentElement.classList.add("scripted")
const live = document.getElementById("live")
const dialog = document.querySelector("dialog")

const noResponse = `<h1 id="dialog-title">No response</h1><p role="alert">This server is unreachable.</p>
<p class="buttons"><a class="button" data-close href="">Try again</a></p>`

// part fetches the dynamic part of a page. It returns null if the whole page is being reloaded instead.
async function part(address, why, options = {}) {
  const response = await fetch(address, {...options, headers: {"Console-Part": why}})
    .catch(() => new Response(noResponse, {status: 504}))
  const needsRecentLogin = response.redirected && new URL(response.url).pathname === "/console/login"
  if (needsRecentLogin) location.assign(response.url)
  else if (response.status === 401) location.reload() // redirects to the login page
  else return response
  return null
}

// show replaces an element's content and restores the keyboard focus.
function show(element, text) {
  if (element.rendered === text) return
  const at = element.contains(document.activeElement) && document.activeElement.getAttribute("href")
  element.innerHTML = element.rendered = text
  if (at) element.querySelector(`a[href="${CSS.escape(at)}"]`)?.focus()
  localTimes(element)
}

// localTimes converts times to the browser's time zone.
function localTimes(element) {
  for (const time of element.querySelectorAll("time")) {
    const at = new Date(time.dateTime)
    time.title = at.toLocaleString()
    if (time.dataset.as === "clock") time.textContent = at.toLocaleTimeString([], {hour: "2-digit", minute: "2-digit"})
    if (time.dataset.as === "day") time.textContent = at.toLocaleString([], {day: "numeric", month: "short", hour: "2-digit", minute: "2-digit"})
  }
}

// showAge displays the page's age while refreshes fail.
const stale = document.getElementById("stale")
let shownAt = new Date()
function showAge(isNew) {
  if (isNew) shownAt = new Date()
  else if (stale.hidden) stale.textContent = `No response since ${shownAt.toLocaleTimeString()}. This page may be out of date.`
  stale.hidden = isNew
}

let latest = 0 // number of the latest request; responses to earlier ones are dropped
async function load(address, why) {
  const mine = ++latest
  const response = await part(address, why)
  const text = await response?.text()
  if (text === undefined || mine !== latest) return
  const fresh = response.ok || why !== "refresh"
  if (fresh) show(live, text)
  showAge(fresh)
}

for (const form of document.querySelectorAll("form[data-live]")) {
  let waiting
  const search = () => {
    const values = [...new FormData(form)]
    const query = new URLSearchParams(form.role === "search" ? values.filter(([, value]) => value) : values)
    const address = form.getAttribute("action") + (query.size ? "?" + query : "")
    history.replaceState(null, "", address)
    load(address, "search")
  }
  form.addEventListener("input", () => { clearTimeout(waiting); waiting = setTimeout(search, 80) })
  form.addEventListener("submit", (event) => { event.preventDefault(); search() })
}

if (live?.dataset.refresh) setInterval(() => {
  if (document.hidden || dialog.open || live.querySelector("[data-hold]:hover, [data-hold]:focus-within")) return
  load(location.href, "refresh")
}, live.dataset.refresh * 1000)

// Confirmations open in a dialog. Without the script they are separate pages.
document.addEventListener("click", async (event) => {
  const link = event.target.closest("a")
  if (link?.hasAttribute("data-close") && dialog.contains(link)) {
    event.preventDefault()
    dialog.close()
  }
  if (!link?.hasAttribute("data-dialog") || event.ctrlKey || event.metaKey || event.shiftKey) return
  event.preventDefault()
  const response = await part(link.href, "dialog")
  if (!response) return
  show(dialog, await response.text())
  dialog.querySelector("form")?.reset()
  dialog.showModal()
})

dialog?.addEventListener("submit", async (event) => {
  if (!event.target.hasAttribute("data-in-place")) return
  event.preventDefault()
  const response = await part(event.target.action, "dialog", {method: "POST", body: new URLSearchParams(new FormData(event.target))})
  if (!response) return
  const text = await response.text()
  if (!response.ok) return show(dialog, text)
  if (document.getElementById("history")) return location.replace(response.url) // reload to update the history
  latest++
  dialog.close()
  show(live, text)
  live.querySelector("[role=status]")?.focus()
})

// Report the result of a form only once.
const here = new URL(location)
for (const name of ["ended", "done"].filter((name) => here.searchParams.has(name))) {
  here.searchParams.delete(name)
  history.replaceState(null, "", here)
}

// Reloading the page of a new key must not submit the form again, which would issue another key.
const afterKey = document.querySelector("a[data-on-reload]")
if (afterKey) history.replaceState(null, "", afterKey.href)

for (const button of document.querySelectorAll("button[data-copy]")) {
  button.hidden = !navigator.clipboard
  button.addEventListener("click", async () => {
    await navigator.clipboard.writeText(document.getElementById(button.dataset.copy).textContent)
    button.textContent = "Copied"
  })
}
localTimes(document)

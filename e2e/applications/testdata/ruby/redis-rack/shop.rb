# A Rack application with redis-rack for its sessions and Warden for its logins.

require "json"
require "puma"
require "rack"
require "rack/handler/puma"
require "rack/session/redis"
require "warden"

Warden::Manager.serialize_into_session { |name| name }
Warden::Manager.serialize_from_session { |name| name }

pages = {
  "GET /" => ->(request) {},
  "POST /change" => ->(request) { request.session["n"] = request.session["n"].to_i + 1 },
  "POST /login" => ->(request) { request.env["warden"].set_user(request.params["user"]) }, # gives the session a new id
  "POST /logout" => lambda do |request|
    request.env["warden"].logout
    request.session.destroy # as Devise does: without it, the session stays and only loses its user
  end,
  # Saves the session only when a file appears.
  "POST /slow" => lambda do |request|
    n = request.session["n"].to_i
    file = request.params["file"]
    File.write("#{file}.loaded", "")
    deadline = Time.now + 10
    sleep 0.005 until File.exist?(file) || Time.now > deadline
    request.session["n"] = n + 1
  end
}

app = Rack::Builder.app do
  use Rack::Session::Redis,
      redis_store: Redis::Store.new(url: ENV.fetch("REDIS_URL"), namespace: "rack:session"),
      expire_after: ENV.fetch("SESSION_SECONDS", "1800").to_i
  use Warden::Manager
  run(lambda do |env|
    request = Rack::Request.new(env)
    page = pages["#{request.request_method} #{request.path}"]
    next [404, {}, []] unless page

    page.call(request)
    body = { user: env["warden"].user, n: request.session["n"].to_i }
    [200, { "Content-Type" => "application/json" }, [body.to_json]]
  end)
end

Rack::Handler::Puma.run(app, Host: "127.0.0.1", Port: ENV.fetch("PORT"), Silent: true) do |server|
  server.events.on_booted { $stdout.syswrite("ready\n") }
end

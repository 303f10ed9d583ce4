// An OpenID Connect provider with one client. Every name logs in with any password.
//
//   node provider.mjs MODULE ISSUER CLIENT_JSON
//
// It listens on PORT, or on the port of ISSUER.
// PUT /users/NAME sets a user's groups to the JSON body. null deletes the user.
// GET /logouts returns 204 once the client has accepted a back-channel logout.
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';

const [module, issuer, client] = process.argv.slice(2);
const { default: Provider } = await import(module);
const groups = new Map();

const provider = new Provider(issuer, {
  clients: [{ grant_types: ['authorization_code', 'refresh_token'], ...JSON.parse(client) }],
  claims: { profile: ['preferred_username', 'groups'], email: ['email', 'email_verified'] },
  features: { backchannelLogout: { enabled: true }, revocation: { enabled: true } },
  pkce: { required: () => true },
  issueRefreshToken: () => true,
  rotateRefreshToken: true,
  // The default client does not send logout tokens to loopback addresses.
  fetch: (url, { dispatcher, ...options }) => fetch(url, options),
  findAccount: (_, name) => groups.get(name) === null ? undefined : {
    accountId: name,
    claims: () => ({
      sub: name, preferred_username: name, email: `${name}@example.org`, email_verified: true, groups: groups.get(name),
    }),
  },
});
// Keeps the browser from loading the fonts of the development pages from the internet.
provider.use(async (context, next) => {
  await next();
  context.set('Content-Security-Policy', "style-src 'unsafe-inline'");
});

let logouts = 0;
provider.on('backchannel.success', () => logouts++);

const serve = provider.callback();
createServer({ keepAliveTimeout: 0 }, async (request, response) => {
  if (request.url === '/logouts') return response.writeHead(logouts ? 204 : 404).end();
  if (request.method !== 'PUT') return serve(request, response);
  groups.set(request.url.replace('/users/', ''), await json(request));
  response.writeHead(204).end();
}).listen(process.env.PORT ?? new URL(issuer).port, '127.0.0.1');

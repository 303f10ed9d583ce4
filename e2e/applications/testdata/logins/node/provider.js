// The OpenID Connect provider for Spring. It logs everyone in as ann, without a form.
import Provider from 'oidc-provider'

const provider = new Provider(`http://127.0.0.1:${process.env.PORT}`, {
  clients: [{
    client_id: 'shop',
    client_secret: 'only-for-tests',
    application_type: 'native', // allows any loopback port
    redirect_uris: ['http://127.0.0.1/login/oauth2/code/idp'],
  }],
  features: { devInteractions: { enabled: false } },
})
provider.use(async (ctx, next) => {
  if (!ctx.path.startsWith('/interaction/')) return next()
  const grant = new provider.Grant({ accountId: 'ann', clientId: 'shop' })
  grant.addOIDCScope('openid')
  const result = { login: { accountId: 'ann' }, consent: { grantId: await grant.save() } }
  ctx.redirect(await provider.interactionResult(ctx.req, ctx.res, result))
})
provider.listen(process.env.PORT, '127.0.0.1')

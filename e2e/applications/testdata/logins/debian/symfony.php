<?php

// Symfony with the form login of its SecurityBundle.

require 'Symfony/Bundle/FrameworkBundle/autoload.php';
require 'Symfony/Bundle/SecurityBundle/autoload.php';

use Symfony\Bundle\{FrameworkBundle, SecurityBundle};
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpFoundation\{JsonResponse, Request};
use Symfony\Component\Routing\Loader\Configurator\RoutingConfigurator;
use Symfony\Component\Security\Core\User\{InMemoryUser, UserInterface};

class Shop extends Symfony\Component\HttpKernel\Kernel
{
    use FrameworkBundle\Kernel\MicroKernelTrait;

    public function getProjectDir(): string { return getenv('TMPDIR'); }

    public function registerBundles(): iterable
    {
        return [new FrameworkBundle\FrameworkBundle, new SecurityBundle\SecurityBundle];
    }

    protected function configureContainer(ContainerConfigurator $container): void
    {
        $container->extension('framework', ['secret' => 'only-for-tests', 'session' => [
            'handler_id' => 'redis://' . getenv('REDIS_PASSWORD') . '@127.0.0.1:' . getenv('REDIS_PORT'),
            'storage_factory_id' => 'session.storage.factory.native',
        ]]);
        $container->extension('security', [
            'enable_authenticator_manager' => true,
            'password_hashers' => [InMemoryUser::class => 'plaintext'],
            'providers' => ['users' => ['memory' => ['users' => [
                'ann' => ['password' => 'correct-horse', 'roles' => ['ROLE_USER']],
            ]]]],
            'firewalls' => ['main' => ['logout' => null, 'form_login' => [
                'check_path' => '/login', 'username_parameter' => 'username', 'password_parameter' => 'password',
            ]]],
        ]);
    }

    protected function configureRoutes(RoutingConfigurator $routes): void
    {
        $routes->add('page', '/{action?}')->controller([$this, 'page']);
    }

    public function page(Request $request, ?string $action, ?UserInterface $user)
    {
        if ($action === 'change') {
            $request->getSession()->set('n', $request->getSession()->get('n', 0) + 1);
        }
        return new JsonResponse(['user' => $user?->getUserIdentifier()]);
    }
}

(new Shop('prod', false))->handle(Request::createFromGlobals())->send();

using Grid.Client.Pipelines;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Grid.Silo.Hosting;

/// <summary>Keeps a call from starting the silo while the host starts the application's services that precede it.</summary>
/// <remarks>
/// The call may be background work of one service, while another prepares something that the silo needs. Such a call never starts the
/// silo. One instance precedes each service, which reveals the calls of the service that the host is waiting for.
/// </remarks>
internal sealed class EarlierServices : IHostedService
{
    private const string WebHostNamespace = "Microsoft.AspNetCore.Hosting";

    /// <summary>The hosted services of these assemblies neither use nor prepare the silo before it starts.</summary>
    private static readonly string[] GridAssemblies = ["Grid.Admin", "Grid.Client", "Grid.EntityFrameworkCore", "Grid.WorkQueues"];

    private readonly LocalSiloStart _calls;

    /// <summary>The host creates all services before it starts any, and their constructors can begin background work too.</summary>
    public EarlierServices(FirstUse firstUse)
    {
        _calls = firstUse.Calls;
        _calls.Hold();
    }

    /// <summary>Adds this service if at least two of the application's services precede the silo, which has the given index.</summary>
    public static void AddTo(IServiceCollection services, int siloIndex)
    {
        if (services.Take(siloIndex).Count(IsOfApplication) < 2)
            return;
        for (int index = siloIndex - 1; index >= 0; index--)
        {
            if (IsHosted(services[index]))
                services.Insert(index, ServiceDescriptor.Singleton<IHostedService, EarlierServices>());
        }
    }

    public Task StartAsync(CancellationToken cancellationToken)
    {
        _calls.BeginStep();
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    private static bool IsHosted(ServiceDescriptor service) => service.ServiceType == typeof(IHostedService) && !service.IsKeyedService;

    /// <summary>The web host counts, because its requests run the application's code.</summary>
    private static bool IsOfApplication(ServiceDescriptor service)
    {
        if (!IsHosted(service))
            return false;
        Type? type = service.ImplementationType ?? service.ImplementationFactory?.Method.DeclaringType;
        if (type is not null && GridAssemblies.Contains(type.Assembly.GetName().Name))
            return false;

        // Applications often write their factories in a namespace of Microsoft, so only the type of a service is evidence.
        string? name = service.ImplementationType?.Namespace;
        return name is WebHostNamespace || name?.Split('.')[0] is not (nameof(Microsoft) or nameof(OpenTelemetry));
    }
}

using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Messaging;
using Orleans.Serialization;

namespace Grid.Client.Hosting;

/// <summary>
/// Creates the serializer and the clustering provider of an application that has Orleans settings, but neither an Orleans client nor a
/// silo. Each has a container of its own, which is built only if it is needed. Thread-safe.
/// </summary>
/// <param name="application">The application's service registrations.</param>
/// <param name="host">The host's services.</param>
internal sealed class OrleansSettings(IServiceCollection application, IServiceProvider host) : IAsyncDisposable
{
    private readonly Lazy<Serializer> _serializer =
        new(() => CopySettings(application).AddSerializer().BuildServiceProvider().GetRequiredService<Serializer>());

    private readonly List<ServiceProvider> _containers = [];

    public Serializer Serializer => _serializer.Value;

    /// <summary>
    /// Returns a function that gets the provider in <c>Orleans:Clustering</c>, and initializes it until that has succeeded.
    /// </summary>
    public Func<Task<IGatewayListProvider>> CreateGatewayProvider(ConnectionText target)
    {
        IServiceCollection services = CopySettings(application).AddSingleton(GridFactory.LoggersOf(host));
        services.AddOrleansClient(
            host.GetRequiredService<IConfiguration>(),
            client => client.Configure<ClusterOptions>(ids => ConfiguredClustering.Name(ids, target)));
        ServiceProvider container = services.BuildServiceProvider();
        lock (_containers)
            _containers.Add(container);
        IGatewayListProvider provider = container.GetRequiredService<IGatewayListProvider>();
        Task? initialized = null;
        return async () =>
        {
            if (initialized is null or { IsCompleted: true, IsCompletedSuccessfully: false })
                initialized = provider.InitializeGatewayListProvider();
            await initialized.ConfigureAwait(false);
            return provider;
        };
    }

    public async ValueTask DisposeAsync()
    {
        foreach (ServiceProvider container in _containers)
            await container.DisposeAsync().ConfigureAwait(false);
    }

    private static IServiceCollection CopySettings(IServiceCollection application)
    {
        IServiceCollection services = new ServiceCollection();
        foreach (ServiceDescriptor setting in application.Where(IsOrleansSetting))
            services.Add(setting);
        return services;
    }

    private static bool IsOrleansSetting(ServiceDescriptor service) =>
        !service.IsKeyedService
        && service.ImplementationInstance is not null
        && service.ServiceType is { IsGenericType: true } type
        && (type.GetGenericTypeDefinition() == typeof(IConfigureOptions<>)
            || type.GetGenericTypeDefinition() == typeof(IPostConfigureOptions<>))
        && type.GetGenericArguments()[0].Namespace?.StartsWith(nameof(Orleans), StringComparison.Ordinal) == true;
}

using System.Diagnostics.Metrics;
using Grid.Client.Routes;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Serialization;

namespace Grid.Client.Hosting;

/// <summary>A client in a service container of its own, which hides the application's Orleans cluster from it. Thread-safe.</summary>
internal sealed class SeparateClient : IAsyncDisposable
{
    private readonly ServiceProvider _services;

    public SeparateClient(IServiceProvider host)
    {
        if (host.GetRequiredService<IServiceProviderIsService>().IsService(typeof(IGridTransport)))
            throw new InvalidOperationException("A host can use only one grid. Remove AddGrid() or AddSeparateGridClient().");
        ServiceCollection services = new();
        Share<ILoggerFactory>();
        Share<IMeterFactory>();
        Share<TimeProvider>();
        Share<Serializer>();
        services.AddLogging().AddSingleton(GridSettingsOf(host.GetService<IConfiguration>())).AddGridClient();
        ShareOptions<GridClientOptions>();
        ShareOptions<GridSecurityOptions>();
        ShareOptions<GridTransportOptions>();
        _services = services.BuildServiceProvider();

        void Share<T>()
            where T : class
        {
            if (host.GetService<T>() is { } service)
                services.AddSingleton(service);
        }

        void ShareOptions<T>()
            where T : class
        {
            foreach (IConfigureOptions<T> step in host.GetServices<IConfigureOptions<T>>())
                services.AddSingleton(step);
            foreach (IPostConfigureOptions<T> step in host.GetServices<IPostConfigureOptions<T>>())
                services.AddSingleton(step);
        }
    }

    public IServiceProvider Services => _services;

    /// <summary>Creates the grid, which the caller owns.</summary>
    public IGrid CreateGrid() => GridClientExtensions.Make(_services);

    public ValueTask DisposeAsync() => _services.DisposeAsync();

    /// <summary>Omits the <c>Orleans</c> section, which describes the application's cluster.</summary>
    private static IConfiguration GridSettingsOf(IConfiguration? configuration)
    {
        string[] sections = ["ConnectionStrings", GridSecurityOptions.Section];
        return new ConfigurationBuilder()
            .AddInMemoryCollection(sections.SelectMany(section => configuration?.GetSection(section).AsEnumerable() ?? []))
            .Build();
    }
}

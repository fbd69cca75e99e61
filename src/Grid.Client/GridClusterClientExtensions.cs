using System.Runtime.CompilerServices;
using Grid.Client.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Grid.Client;

/// <summary>Provides the grid to an Orleans client that has no Grid services.</summary>
public static class GridClusterClientExtensions
{
    private static readonly ConditionalWeakTable<IClusterClient, IGrid> Grids = [];
    private static readonly Lock CreationLock = new();

    /// <summary>
    /// Returns the grid of the cluster that an Orleans client is connected to. It needs no <c>AddGridClient()</c>: every operation is then
    /// an ordinary call on a grain reference from <paramref name="client"/>, and Grid opens no connection of its own. If the client's
    /// services have an <see cref="IGrid"/>, that one is returned.
    /// </summary>
    /// <remarks>
    /// This method is thread-safe and sends no request. A client has one grid, which uses the <see cref="GridClientOptions"/> in the
    /// client's services and closes when the host has stopped.
    /// </remarks>
    /// <param name="client">The Orleans client.</param>
    /// <exception cref="OptionsValidationException">An option is invalid.</exception>
    public static IGrid GetGrid(this IClusterClient client)
    {
        ArgumentNullException.ThrowIfNull(client);
        if (Grids.TryGetValue(client, out IGrid? grid))
            return grid;
        lock (CreationLock)
            return Grids.GetValue(client, static client => client.ServiceProvider.GetService<IGrid>() ?? Create(client.ServiceProvider));
    }

    private static GridClient Create(IServiceProvider services)
    {
        GridClientOptionsValidator.ThrowIfInvalid(services.GetRequiredService<IOptions<GridClientOptions>>().Value);
        GridClient grid = GridClientExtensions.Make(services);
        services.GetService<IHostApplicationLifetime>()?.ApplicationStopped.Register(() => grid.DisposeAsync().AsTask().Ignore());
        return grid;
    }
}

using Grid.Consensus;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Silo.Hosting;

/// <summary>Refuses to start a silo without data if it would abandon the data on its disk, or could never find a cluster.</summary>
internal sealed class DatalessValidator(IOptions<GridOptions> grid, IServiceProvider services) : IConfigurationValidator
{
    /// <summary>The folders that may have the last copy of a shard, or a vote that a quorum needs.</summary>
    private static readonly string[] DataFolders = ["copies", "records"];

    /// <exception cref="OrleansConfigurationException">The silo must not start.</exception>
    public void ValidateConfiguration()
    {
        if (grid.Value.HoldsData)
            return;
        int port = services.GetRequiredService<IOptions<EndpointOptions>>().Value.SiloPort;
        if (FindAbandonedData(grid.Value, port) is { } problem)
            throw new OrleansConfigurationException(problem);
        if (services.GetService<RegisterSettings>() is { Silos.Count: 0 })
        {
            throw new OrleansConfigurationException(
                "Grid:HoldsData is false, so this silo needs other silos, but it has no seeds. List the silos that hold data in " +
                "ConnectionStrings:grid or Clustering:Silos.");
        }
    }

    /// <summary>Returns the error for a silo whose folder in the data directory was used to hold data, or null.</summary>
    internal static string? FindAbandonedData(GridOptions options, int port)
    {
        if (options.DataDirectory.Length == 0)
            return null;
        string own = options.FolderOfPort(port);
        bool hasData = DataFolders
            .Select(name => Path.Combine(own, name))
            .Any(static folder => Directory.Exists(folder) && Directory.EnumerateFileSystemEntries(folder).Any());
        return hasData
            ? $"Grid:HoldsData is false, but {own} has this silo's data, which the cluster may need. Nothing was changed. Start the " +
                "silo with Grid:HoldsData=true, run 'grid drain' for it, stop it, and then delete that folder."
            : null;
    }
}

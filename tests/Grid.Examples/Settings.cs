using Grid.Client;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Examples;

/// <summary>Setting options in code and changing them at run time.</summary>
public sealed class Settings
{
    [Fact]
    public Task Settings_change_while_the_silo_runs() => Program.RunAsync(PrintedProgram, static async host =>
    {
        #region settings-change
        IReadOnlyList<string> faults = host.Services.GetRequiredService<GridSettings>().Change(grid => grid.Compression = ReplicationCompression.None);
        #endregion

        Assert.Empty(faults);
        Assert.Equal((2, ReplicationCompression.None), (host.Services.GetRequiredService<GridSettings>().Current.Replicas, host.Services.GetRequiredService<GridSettings>().Current.Compression));
        await host.Services.GetRequiredService<IGrid>().GetKeyspace<string, int>("a").SetAsync("a", 1);
    });

    private static Task PrintedProgram(string[] args)
    {
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);

        #region settings
        builder.AddGrid(grid => grid.Replicas = 2);
        #endregion

        return builder.Build().RunAsync();
    }
}

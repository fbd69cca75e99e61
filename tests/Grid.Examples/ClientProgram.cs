#region client
using Grid.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
#endregion
using Xunit;

namespace Grid.Examples;

/// <summary>A console application that connects to a remote grid.</summary>
public sealed class ClientProgram(RunningGrid running)
{
    [Fact]
    public async Task A_console_program_counts_in_a_grid_that_runs_elsewhere()
    {
        await Program.RunToEndAsync(PrintedProgram, running.ClientArguments);
        Assert.Equal("1", (await running.Grid.GetKeyspace<string, string>("counters").GetAsync("visits")).Value);
    }

    private static async Task PrintedProgram(string[] args)
    {
        #region client
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);
        builder.AddGridClient();
        using IHost host = builder.Build();
        await host.StartAsync();

        IGrid grid = host.Services.GetRequiredService<IGrid>();
        long visits = await grid.GetKeyspace<string, long>("counters").IncrementAsync("visits");
        Console.WriteLine($"Visit number {visits}");

        await host.StopAsync();
        #endregion
    }
}

#region client
using Grid.Client;
#endregion
using Microsoft.Extensions.Configuration;
#region client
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

    [Fact]
    public async Task A_program_without_a_host_connects_in_one_line()
    {
        ConfigurationManager settings = Host.CreateApplicationBuilder(running.ClientArguments).Configuration;
        string address = settings["ConnectionStrings:grid"]!;
        GridSecurityOptions security = settings.GetSection("Security").Get<GridSecurityOptions>()!;

        #region connection
        await using GridConnection grid = await GridConnection.OpenAsync(address, security);   // For example, "grid:30000".
        long starts = await grid.GetKeyspace<string, long>("counters").IncrementAsync("starts");
        #endregion

        Assert.Equal(1, starts);
    }

    [Fact]
    public async Task Each_named_client_has_its_own_connection_string()
    {
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(running.ClientArguments);
        foreach (string name in (string[])["orders", "sessions"])
        {
            builder.Configuration[$"ConnectionStrings:{name}"] = builder.Configuration["ConnectionStrings:grid"];
            foreach (IConfigurationSection setting in builder.Configuration.GetSection("Security").GetChildren())
                builder.Configuration[$"GridClients:{name}:{setting.Path}"] = setting.Value;
        }

        #region keyed-clients
        builder.AddKeyedGridClient("orders");                                           // ConnectionStrings:orders
        builder.AddKeyedGridClient("sessions", options => options.Optional = true);     // ConnectionStrings:sessions
        #endregion

        using IHost host = builder.Build();
        await host.StartAsync();
        Assert.NotSame(host.Services.GetRequiredKeyedService<IGrid>("orders"), host.Services.GetRequiredKeyedService<IGrid>("sessions"));
        await host.StopAsync();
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

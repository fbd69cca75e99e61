using Grid.Security;
using Grid.Silo;
using Grid.Silo.Contracts;
using Grid.Silo.Services;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests a connection that Orleans opens to a silo whose port belongs to its successor.</summary>
public sealed class SuccessorConnectionTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_connection_outlives_the_death_of_the_predecessor()
    {
        IHost caller = await EmbeddedHost.StartSiloAsync("Grid:ShardCount=1");

        // Like a silo that has just restarted, this one listens and has the cluster's identity, but is not in its membership table.
        IHost successor = EmbeddedHost.Build(
            builder => builder.AddGrid().Services.AddSingleton(caller.Services.GetRequiredService<IClusterIdentitySource>()),
            "Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=1", EmbeddedHost.LongTimeout);
        await successor.StartAsync(Token);
        try
        {
            SiloAddress predecessor = SiloAddress.New(AddressOf(successor).Endpoint, AddressOf(successor).Generation - 1);
            IGridSiloService gone = caller.Services.GetRequiredService<IGridSiloServiceClient>().At(predecessor);
            object? connection = null;
            await Until.AnswersAsync("a call has opened the connection", async () =>
            {
                await Assert.ThrowsAnyAsync<Exception>(async () => await gone.GreetAsync());
                return (connection = FindConnection(caller, predecessor)) is not null;
            });

            await DeclareDeadAsync(caller, predecessor);

            await Until.TrueAsync("the predecessor has no connection", () => FindConnection(caller, predecessor) is null);
            Assert.True(connection!.GetType().GetProperty("IsValid")!.GetValue(connection) is true, "Orleans has closed the connection.");
        }
        finally
        {
            await EmbeddedHost.StopAsync(successor);
            await EmbeddedHost.StopAsync(caller);
        }
    }

    private static SiloAddress AddressOf(IHost silo) => silo.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;

    private static async Task DeclareDeadAsync(IHost host, SiloAddress silo)
    {
        IMembershipTable table = host.Services.GetRequiredService<IMembershipTable>();
        MembershipEntry entry = new()
        {
            SiloAddress = silo,
            SiloName = "predecessor",
            HostName = "localhost",
            Status = SiloStatus.Dead,
            StartTime = DateTime.UtcNow,
            IAmAliveTime = DateTime.UtcNow,
        };
        await Until.AnswersAsync(
            "the death is stored", async () => await table.InsertRowAsync(entry, (await table.ReadAllAsync(Token)).Version.Next(), Token));
        await host.Services.GetRequiredService<IClusterMembershipService>().Refresh(cancellationToken: Token);
    }

    private static object? FindConnection(IHost host, SiloAddress silo)
    {
        Type manager = Type.GetType("Orleans.Runtime.Messaging.ConnectionManager, Orleans.Core", throwOnError: true)!;
        object?[] arguments = [silo, null];
        manager.GetMethod("TryGetConnection")!.Invoke(host.Services.GetRequiredService(manager), arguments);
        return arguments[1];
    }
}

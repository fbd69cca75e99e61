using System.Text.RegularExpressions;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.DurableStreams;
using Grid.WorkQueues;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Streams;
using Xunit;

namespace Grid.Examples;

/// <summary>
/// The examples run with only the grants of their <see cref="Guide"/>. These tests use the same names as another team, which has
/// everything in its own scope.
/// </summary>
public sealed class SecondTeamTests(RunningGrid running)
{
    public static TheoryData<string> Guides => [.. Guide.All.Select(static guide => guide.Name)];

    [Fact]
    public void Every_guide_with_examples_is_in_the_table()
    {
        string[] pages = [.. Quotes.Pages().Where(static page => Path.GetFileName(Path.GetDirectoryName(page)) == "guides")
            .Select(static page => Path.GetFileNameWithoutExtension(page))];

        Assert.NotEmpty(pages);
        Assert.Empty(pages.Except(Guide.All.Select(static guide => guide.Name)).Except(Guide.WithoutUser));
    }

    [Theory]
    [MemberData(nameof(Guides))]
    public async Task Another_team_can_neither_read_change_nor_block_the_data_of_a_guide(string guide)
    {
        foreach (string grant in Guide.All.Single(one => one.Name == guide).Grants.Split(' '))
        {
            foreach ((string needed, Func<Task> call) in CallsOn(grant[..grant.IndexOf('=')].Replace('*', 'x')))
            {
                GridAccessDeniedException denial = await Assert.ThrowsAsync<GridAccessDeniedException>(() => UnwrapAsync(call));
                Assert.Matches($"'{needed}'", denial.Message);
            }
        }
    }

    /// <summary>The calls above fail only because of their names.</summary>
    [Fact]
    public async Task The_same_calls_succeed_in_its_own_scope()
    {
        foreach ((_, Func<Task> call) in CallsOn("scope/rival.x"))
            await call();
    }

    [Fact]
    public async Task Grain_calls_and_streams_have_the_same_limits()
    {
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(InitFiles.ClientArguments);
        builder.UseOrleansClient(orleans =>
            OrleansClient.Connect(orleans, running.Gateways).AddGridClient().AddGridDurableStreams("events"));
        using IHost host = builder.Build();
        await host.StartAsync();
        IClusterClient client = host.Services.GetRequiredService<IClusterClient>();
        IAsyncStream<string> scans = client.GetStreamProvider("events").GetStream<string>("scans", "p1");
        IKeyspaceGrain greetings = client.GetGrain<IKeyspaceGrain>("greetings");

        await Assert.ThrowsAsync<GridAccessDeniedException>(async () => await greetings.GetAsync(new GetRequest { Key = [.. "hello"u8] }));
        await Assert.ThrowsAsync<GridAccessDeniedException>(() => scans.OnNextAsync("Rome"));
        await Assert.ThrowsAsync<GridAccessDeniedException>(
            () => scans.SubscribeAsync(static (string _, StreamSequenceToken? _) => Task.CompletedTask, DurableStreamTokens.Earliest));
        await host.StopAsync();
    }

    [Fact]
    public async Task A_grant_on_some_locks_gives_no_access_to_their_keyspace()
    {
        IKeyspace<string, string> locks = running.Grid.GetKeyspace<string, string>("grid-locks");
        Func<Task>[] calls =
        [
            async () => await locks.GetAsync("closing-of-the-day"),
            async () => await locks.DeleteAsync("closing-of-the-day"),
            async () => await locks.ScanAsync().ToListAsync(),
            async () => await locks.ClearAsync(),
            async () => await running.Grid.ConfigureKeyspaceAsync("grid-locks", new KeyspaceSettings { EntriesMax = 1 }),
        ];

        foreach (Func<Task> call in calls)
            await Assert.ThrowsAsync<GridAccessDeniedException>(() => UnwrapAsync(call));
    }

    /// <summary>A call on all shards reports the failure of each.</summary>
    private static async Task UnwrapAsync(Func<Task> call)
    {
        try
        {
            await call();
        }
        catch (GridManyException many)
        {
            throw many.Failures[0].Error;
        }
    }

    /// <summary>Returns the calls on the names of a grant, each with a pattern for the grant that its denial must name.</summary>
    private (string Needed, Func<Task> Call)[] CallsOn(string target) => target.Split('/', 2) switch
    {
        ["scope", var name] => [.. OnKeyspace(name), .. OnLock(name), .. OnTopic(name), .. OnQueue(name)],
        ["lock", var name] => OnLock(name),
        ["topic", var name] => OnTopic(name),
        ["redis", var name] => OnKeyspace(name),
        _ when target.StartsWith(WorkQueue.KeyspacePrefix, StringComparison.Ordinal) =>
            [.. OnKeyspace(target), .. OnQueue(target[WorkQueue.KeyspacePrefix.Length..])],
        _ => OnKeyspace(target),
    };

    private (string, Func<Task>)[] OnKeyspace(string name)
    {
        IGrid grid = running.Grid;
        IKeyspace<string, Order> entries = grid.GetKeyspace<string, Order>(name);
        Order order = new("Eve", []);
        string any = $"{Regex.Escape(name)}=[a-z,]+";
        return
        [
            ($"{name}=read", async () => await entries.GetAsync("ada")),
            ($"{name}=scan", async () => await entries.ScanAsync().ToListAsync()),
            (any, async () => await entries.GetPositionAsync()),
            (any, async () => await entries.Query().CountAsync()),
            ($"{name}=write", async () => await entries.SetAsync("ada", order)),
            (any, async () => await grid.GetKeyspace(name).GetList<string>("list").PushAsync("element")),
            ($"{name}=delete", async () => await entries.DeleteAsync("ada")),
            ($"{name}=delete", async () => await entries.ClearAsync()),

            // These would hold keys, reject writes or delay them.
            (any, async () => await grid.RunTransactionAsync(
                async tx => tx.Set(entries, "ada", (await tx.GetAsync(entries, "bob")).OrElse(order)))),
            (any, async () => await entries.CreateUniqueIndexAsync(static one => one.Customer)),
            ($"{name}=administer", async () => await entries.DropIndexAsync("customer")),
            ($"{name}=administer", async () => await grid.ConfigureKeyspaceAsync(name, new() { EntriesMax = 1, LeasedCache = true })),
        ];
    }

    private (string, Func<Task>)[] OnLock(string name) =>
        [($"lock/{name}=data", async () => await (await running.Grid.GetLock(name).AcquireAsync()).DisposeAsync())];

    private (string, Func<Task>)[] OnTopic(string name) =>
    [
        ($"topic/{name}=write", async () => await running.Grid.GetTopic<int>(name).PublishAsync(1)),
        ($"topic/{name}=read", async () => await (await running.Grid.GetTopic<int>(name).SubscribeAsync()).DisposeAsync()),
        ($@"topic/{name}\*=read", async () => await (await running.Grid.GetTopic<int>($"{name}*").SubscribePatternAsync()).DisposeAsync()),
    ];

    private (string, Func<Task>)[] OnQueue(string name) =>
    [
        ($"grid-queue:{name}=[a-z,]+", async () => await running.Grid.GetWorkQueue<int>(name).EnqueueAsync(1)),
        ($"grid-queue:{name}=[a-z,]+", async () => await running.Grid.GetWorkQueue<int>(name).GetStatusAsync()),
    ];
}

using Grid.Client;
using Grid.Cluster.Tests.Server;
using Grid.Cluster.Tests.WorkQueues;
using Grid.Harness.Databases;
using Grid.Harness.Processes;
using Grid.WorkQueues;
using Microsoft.EntityFrameworkCore;
using Xunit;

namespace Grid.Cluster.Tests.Capacity;

/// <summary>The queues, subscriptions and backing stores of an application, on which the commands of an operator can act.</summary>
internal sealed class ApplicationData(HarnessDatabase database) : IAsyncDisposable
{
    public const string Store = HarnessDatabase.WriteBehind;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    /// <summary>Starts the database.</summary>
    public static async Task<ApplicationData> StartAsync()
    {
        Assert.SkipWhen(PostgreSqlProcess.Programs is null, "This test needs PostgreSQL (Debian: apt-get install postgresql).");
        return new ApplicationData(await HarnessDatabase.StartAsync(network: null, Token));
    }

    /// <summary>
    /// Returns a command that writes a program for <c>grid cluster start</c>, whose silos register the stores. It has the layout of a
    /// self-contained build, because only such a build is started through its executable.
    /// </summary>
    public string WriteProgram(string folder) => $"""
        mkdir {folder}; touch {folder}/grid.dll {folder}/System.Private.CoreLib.dll
        printf '#!/bin/sh\n[ "$1" != serve ] || exec %s "$@" %s\nexec %s "$@"\n' \
            '{GridBinary.Harness}' '{string.Join(' ', database.SiloArguments)}' "$PROGRAM/grid" >{folder}/grid
        chmod +x {folder}/grid
        """;

    /// <summary>Stores dead letters, jobs, a subscription that is stuck, and two entries that the database rejects.</summary>
    public async Task WriteAsync(IGrid grid)
    {
        await QueueOperationsTests.AddDeadLettersAsync(grid.GetWorkQueue<string>("mail"), "undeliverable");
        WorkQueue<string> post = grid.GetWorkQueue<string>("post");
        await QueueOperationsTests.AddDeadLettersAsync(post, "late");
        await post.TryEnqueueAsync("order-1", "parcel", cancellationToken: Token);
        await post.SetRecurringJobAsync("report", "daily", new JobSchedule("@daily"), Token);
        await StuckSubscription.StoreAsync(grid, "scans", "Failed.");

        await ExecuteAsync("""ALTER TABLE "Items" ADD CONSTRAINT positive CHECK ("Number" > 0)""");
        IKeyspace<long, Item> items = grid.GetKeyspace<long, Item>(Store);
        await Until.AnswersAsync("the database has rejected two entries", async () =>
        {
            await Record.ExceptionAsync(async () =>
            {
                await items.SetAsync(1, new Item(1, 0, "discarded"), cancellationToken: Token);
                await items.SetAsync(2, new Item(2, 0, "retried"), cancellationToken: Token);
                await items.FlushAsync(Token);
            });
            return (await grid.GetKeyspace(Store).GetSetAsideEntriesAsync(Token)).Count == 2;
        });
    }

    public Task AcceptRowsAsync() => ExecuteAsync("""ALTER TABLE "Items" DROP CONSTRAINT positive""");

    public async Task<string[]> ReadRowsAsync()
    {
        await using ItemContext context = database.Open();
        return await context.Items.Select(static row => row.Text).ToArrayAsync(Token);
    }

    public ValueTask DisposeAsync() => database.DisposeAsync();

    private async Task ExecuteAsync(string sql)
    {
        await using ItemContext context = database.Open();
        await context.Database.ExecuteSqlRawAsync(sql, Token);
    }
}

using System.Net;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Server;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Commands.Differential;
using Xunit;

namespace Grid.Cluster.Tests.Resp.Following;

/// <content>Tests that every write of the source arrives, whatever its options and sizes.</content>
public sealed partial class RedisSourceTests
{
    /// <summary>GRID_SEEDS sets the number of cases for each command, and GRID_FROM the seed.</summary>
    [Fact]
    public async Task Every_documented_write_gives_the_same_data_as_at_the_source()
    {
        const string Name = "documented";
        await using RedisServer source = await StartAsync("source");

        // Approximate trimming removes whole nodes.
        source.Call("CONFIG", "SET", "stream-node-max-entries", 3);
        await FollowAsync(Name, source.Port, ["0=documented0", "1=documented1"]);
        Dictionary<string, List<string>> cases = await Task.Factory.StartNew(
            () => WriteDocumentedCases(source.Port), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

        FollowComparison comparison = await CompareSettledAsync(Name, source);
        IEnumerable<string> differences = comparison.Details.Select(detail =>
            $"{detail}\n  {string.Join("\n  ", cases.GetValueOrDefault(detail.Split('\'')[1].Split(':')[0], []))}");
        Assert.True(comparison.Details.Length == 0, string.Join('\n', differences));
        Assert.InRange(comparison.Compared, cases.Count, long.MaxValue);
        Assert.Equal("1", Info(source, "sync_full"));
        await Links.PromoteLinkAsync(Name, new PromoteRequest());
    }

    [Theory]
    [InlineData("psync")]
    [InlineData("scan")]
    public async Task Keys_that_Grid_cannot_store_are_reported_and_the_others_stay_usable(string mode)
    {
        string name = $"omitting-{mode}";
        string large = new('x', 1_200_000);
        string longKey = new('k', 70_000);
        await using RedisServer source = await StartAsync("source");
        source.Call("CONFIG", "SET", "notify-keyspace-events", "AE");
        source.Call(["ZADD", "early", 0, large, .. Enumerable.Range(0, 4000).Cast<object>()]);
        source.CallMany([["SET", longKey, 1], ["SET", "kept", 1], ["SADD", "late", 1]]);
        await FollowAsync(name, source.Port, [$"0={name}"], mode: mode);
        await UntilAsync(name, "the keys of the first copy are reported", static link => link.Detail.Contains("cannot store 2 keys"));

        source.CallMany([["SADD", "late", large], ["SADD", "late", 2], ["SET", "", "unnamed"]]);
        await UntilAsync(name, "the changed keys are reported", static link => link.Detail.Contains("cannot store 4 keys"));
        source.CallMany([["RENAME", "", "named"], ["DEL", longKey], ["ZREM", "early", large]]);
        await UntilAsync(name, "one key is left", static link => link.Detail.Contains("cannot store the key 'late'"));
        await Until.AnswersAsync("the other keys have arrived", async () => await KeysAsync(name) is ["early", "kept", "named"]);
        GridException refusal = await Assert.ThrowsAnyAsync<GridException>(() => Links.PromoteLinkAsync(name, new PromoteRequest()));
        Assert.Contains("'late'", refusal.Message, StringComparison.Ordinal);

        source.Call("SREM", "late", large);
        await UntilAsync(name, "no key is omitted", static link => link.State == FollowState.Streaming && !link.Detail.Contains("cannot"));
        Assert.Empty((await Links.VerifyLinkAsync(name)).Details);
        Assert.Equal(mode == "psync" ? "1" : "0", Info(source, "sync_full"));
        await Links.PromoteLinkAsync(name, new PromoteRequest());
        Assert.Equal(["early", "kept", "late", "named"], await KeysAsync(name));
    }

    private static int NumberIn(string variable, int otherwise) =>
        int.TryParse(Environment.GetEnvironmentVariable(variable), out int number) ? number : otherwise;

    /// <summary>Gives each case keys of its own, so that no later command hides a difference. Returns the commands of each case.</summary>
    private static Dictionary<string, List<string>> WriteDocumentedCases(int port)
    {
        const int MaxAttempts = 100;
        using RespConnection server = new(new IPEndPoint(IPAddress.Loopback, port), isResp3: false);
        Random random = new(NumberIn("GRID_FROM", 1));
        DocumentedCommands generator = new(server, random);
        Dictionary<string, List<string>> cases = [];
        List<string> log = [];
        HashSet<DocumentedCommand> accepted = [];
        int casesPerCommand = NumberIn("GRID_SEEDS", 4);
        foreach (DocumentedCommand command in generator.All)
        {
            DocumentedCommand[] related = Array.FindAll(generator.All, other => other.Group == command.Group || other.Group == "generic");
            for (int i = 0; i < casesPerCommand; i++)
            {
                string name = $"case{cases.Count}";
                string[] keys = [$"{name}:a", $"{name}:b", $"{name}:c"];
                cases.Add(name, log = []);
                foreach (string[] fill in keys.Take(random.Next(2, 4)).SelectMany(key => generator.Fill(key, command.Group)))
                    Send(fill, blocks: false);
                if (Enumerable.Range(0, MaxAttempts).Any(_ => Send(generator.Generate(command, keys), command.Blocks)))
                    accepted.Add(command);

                // A repeat can be a duplicate, and other commands use the result while Grid may still be copying it.
                for (int more = random.Next(4); more > 0; more--)
                {
                    DocumentedCommand next = random.Next(2) == 0 ? command : related[random.Next(related.Length)];
                    Send(generator.Generate(next, keys), next.Blocks);
                }

                // Grid has no empty key. Other cases must not find a value there, such as a HyperLogLog to append to.
                server.Send("SELECT", "1");
                server.Send("DEL", "");
                server.Send("SELECT", "0");
                server.Send("DEL", "");
            }
        }

        Assert.Empty(generator.All.Except(accepted).Select(static command => string.Join(' ', command.Name)));
        return cases;

        bool Send(string[] words, bool blocks)
        {
            Reply reply = blocks ? server.SendInTransaction(words) : server.Send(words);
            Assert.True(server.Send("PING").Text == "PONG", $"The server sent two replies to {string.Join(' ', words)}.");
            if (!reply.IsError)
                log.Add(string.Join(' ', words.Select(static word => word.Length == 0 ? "\"\"" : word)));
            return !reply.IsError;
        }
    }

    /// <summary>Compares both sides when Grid has applied the source's writes and has had the chance to copy every stale key.</summary>
    private async Task<FollowComparison> CompareSettledAsync(string name, RedisServer source)
    {
        // Keys are copied in the order in which they became stale.
        source.CallMany([["RPUSH", "last", "x"], ["SORT", "last", "ALPHA", "STORE", "last:sorted"]]);
        IKeyspace keyspace = Embedding.EmbeddedHost.GridOf(silo.Host).GetKeyspace($"{name}0");
        await Until.AnswersAsync("the last write has arrived", async () =>
        {
            await UntilAsync(name, "the link is streaming", static link => link.State == FollowState.Streaming);
            return await keyspace.ExistsAsync("last:sorted"u8.ToArray(), cancellationToken: TestContext.Current.CancellationToken);
        });
        return await Links.VerifyLinkAsync(name);
    }
}

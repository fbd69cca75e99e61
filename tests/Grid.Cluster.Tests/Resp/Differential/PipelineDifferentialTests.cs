using System.Net;
using Grid.Cluster.Tests.Replication;
using Grid.Cluster.Tests.Server;
using Grid.Commands;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Commands.Differential;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Resp.Differential;

/// <summary>Runs every data command alone and behind scripts on three silos, and compares both with a real server.</summary>
/// <remarks>It compares the replies, and what connections to the other silos observe: the data, WATCH and keyspace events.</remarks>
[Collection(SharedSilos.Name)]
public sealed class PipelineDifferentialTests(StableSilos live)
{
    private const int Rounds = 2;

    /// <summary><see cref="DifferentialTests"/> uses the lower ones.</summary>
    private const int FirstDatabase = 9;

    /// <summary>The commands without a template. Their replies are specific to a server, or it may lack them.</summary>
    private static readonly string[] OwnCommands =
    [
        "SADD own a b", "OBJECT ENCODING own", "MEMORY USAGE own", "DUMP own", "RESTORE own 0 corrupt REPLACE", "XADD log 1-1 f v",
        "XADD log 2-1 f v", "XGROUP CREATE log g 0", "XDELEX log IDS 1 1-1", "XACKDEL log g IDS 1 2-1",
    ];

    [Fact]
    public async Task A_command_has_the_same_reply_and_effects_alone_and_behind_scripts()
    {
        using TemporaryDirectory home = new();
        string valkey = Path.Combine(ConfigurationPagesTests.Root(), "artifacts", "valkey", "bin", "valkey-server");
        string program = File.Exists(valkey) ? valkey : Tool.NeedReferenceServer();
        await using RedisServer redis = await RedisServer.StartAsync(home.Sub("redis"), program);
        GridCluster cluster = await live.HealthyAsync();
        int[] ports = [.. cluster.Silos.Select(silo => cluster.SettingsOf(silo).Current.RespPort)];
        await SetEventsAsync([redis.Port, .. ports], "KA");
        try
        {
            await Task.WhenAll(
                Enumerable.Range(0, Rounds).Select(seed => DifferentialTests.OnOwnThreadAsync(() => RunRound(seed, redis.Port, ports))));
        }
        finally
        {
            await SetEventsAsync(ports, "");
        }
    }

    private static Task SetEventsAsync(int[] ports, string classes) => DifferentialTests.OnOwnThreadAsync(() =>
    {
        foreach (int port in ports)
        {
            using RespConnection connection = new(new IPEndPoint(IPAddress.Loopback, port), isResp3: false);
            Assert.Equal("OK", connection.Send("CONFIG", "SET", "notify-keyspace-events", classes).Text);
        }
    });

    private static void RunRound(int seed, int serverPort, int[] ports)
    {
        int database = FirstDatabase + (2 * seed);
        bool isResp3 = seed % 2 == 0;
        using ObservedDatabase server = new([serverPort, serverPort, serverPort], database, isResp3, usesScripts: false);
        using ObservedDatabase alone = new(ports, database, isResp3, usesScripts: false);
        using ObservedDatabase behind = new([.. ports[seed..], .. ports[..seed]], database + 1, isResp3, usesScripts: true);
        Comparison comparison = new(server, alone, behind);
        HashSet<string> missing = [.. CommandTable.Standard.All.Select(static spec => spec.Name).Where(static name => !name.Contains('.'))];
        foreach (string[] command in OwnCommands.Select(static command => command.Split(' ')))
        {
            missing.Remove(command[0]);
            Assert.Equal($"{alone.Run([], command)}", $"{behind.Run([], command)}");
        }

        Random random = new(seed);
        StreamGenerator streams = new(random);
        streams.Reset();
        CommandGenerator others = new(random, members: seed % 2 == 0 ? 12 : 400);
        RunGenerated(streams.Next, count: 100, static name => name[0] == 'X');
        comparison.Run(["DEL", "s0", "s1", "text", "missing"]);
        RunGenerated(others.Next, count: 300, static _ => true);
        comparison.RunCancelingWrites();
        comparison.CompareEvents();
        Assert.True(comparison.Differences.Count == 0, string.Join('\n', comparison.Differences.Take(20)));
        Assert.All([server, alone, behind], ScanGrowingSet);
        Assert.InRange(behind.Grouped, 50, int.MaxValue);

        // After the random ones, it runs only the commands that have not occurred yet.
        void RunGenerated(Func<string[]> next, int count, Func<string, bool> isExpected)
        {
            for (int i = 0; i < count || missing.Any(isExpected); i++)
            {
                Assert.InRange(i, 0, 100_000);
                if (next() is var command && (missing.Remove(command[0]) || i < count))
                    comparison.Run(command);
            }
        }
    }

    private static void ScanGrowingSet(ObservedDatabase database)
    {
        HashSet<string> unseen = [.. Enumerable.Range(0, 1000).Select(static i => $"m{i}")];
        database.Run([], ["SADD", "online", .. unseen]);
        string cursor = "0";
        for (int page = 0; page == 0 || cursor != "0"; page++)
        {
            Assert.InRange(page, 0, 15);
            string[] scan = page % 2 == 0
                ? ["SSCAN", "online", cursor, "COUNT", "100"]
                : ["EVAL", "return redis.call('SSCAN', KEYS[1], ARGV[1], 'COUNT', 100)", "1", "online", cursor];
            Reply[] reply = database.Run([], ["SADD", "online", $"a{page}"], scan).Reply.Items!;
            cursor = reply[0].Text!;
            unseen.ExceptWith(reply[1].Texts);
        }

        Assert.Empty(unseen);
    }

    private sealed class Comparison(ObservedDatabase server, ObservedDatabase alone, ObservedDatabase behind)
    {
        private const int MaxObservedKeys = 3;

        private readonly HashSet<string> _observed = [];

        public List<string> Differences { get; } = [];

        public void Run(string[] command)
        {
            // Only Valkey has the same rules for streams.
            if (KnownDifferences.Lacks(server.Reader, command) || (command[0][0] == 'X' && !server.Reader.IsValkey))
                return;

            // The choice of members is random, unless it is all of them.
            if (command is ["SPOP", var set, ..])
                command = ["SPOP", set, "100000"];
            Reply named = server.Reader.Send(["COMMAND", "GETKEYS", .. command]);
            string[] keys = named.IsError ? [] : [.. named.Texts.Where(static key => key.Length > 0).Take(MaxObservedKeys)];
            Compare(command, keys, command[0] is ['B', not 'I', ..] ? [["MULTI"], command, ["EXEC"]] : [command]);
        }

        /// <summary>Runs pairs of writes that have no net effect.</summary>
        public void RunCancelingWrites()
        {
            Compare(["DEL"], ["lock"], [["SET", "lock", "1", "NX"], ["DEL", "lock"]]);
            Compare(["SREM"], ["pair"], [["SADD", "pair", "a"], ["SREM", "pair", "a"]]);
            Compare(["SADD"], ["pair"], [["SADD", "pair", "b"]]);
            Compare(["SREM"], ["pair"], [["SADD", "pair", "a"], ["SREM", "pair", "a"]]);
            Compare(["PERSIST"], ["pair"], [["EXPIRE", "pair", "9000"], ["PERSIST", "pair"]]);
            Compare(["RENAME"], ["other"], [["RENAME", "pair", "other"], ["RENAME", "other", "pair"]]);
        }

        public void CompareEvents()
        {
            string[] keys = [.. _observed];
            string[] reference = server.EndEvents(keys);
            foreach ((string expected, string single, string piped) in reference.Zip(alone.EndEvents(keys), behind.EndEvents(keys)))
            {
                bool isEquivalent = KnownDifferences.HaveEquivalentEvents(expected, single);
                Check("The events", isEquivalent || !server.Reader.IsValkey ? single : expected, single, piped);
            }
        }

        private void Check(string subject, string expected, string single, string piped)
        {
            if (single != expected || piped != expected)
                Differences.Add($"{subject}\nserver:         {expected}\nalone:          {single}\nbehind scripts: {piped}");
        }

        private static string Format(string name, Reply reply) =>
            name[0] == 'X' ? StreamReplies.Normalize(StreamReplies.WithoutTimes(reply)) : $"{DifferentialTests.Normalize(name, reply)}";

        private void Compare(string[] command, string[] keys, string[][] pipeline)
        {
            string subject = $"'{string.Join("' '", command)}'";
            (Reply Reply, bool AbortsWatcher) single = alone.Run(keys, pipeline), piped = behind.Run(keys, pipeline);
            Reply own = single.Reply.Items is [{ IsError: true } inTransaction] ? inTransaction : single.Reply;
            bool isStricter = own.IsError && KnownDifferences.IsStricter(server.Reader, command, own.Text!);
            (Reply Reply, bool AbortsWatcher) expected = isStricter ? single : server.Run(keys, pipeline);
            Check(subject, Format(command[0], expected.Reply), Format(command[0], single.Reply), Format(command[0], piped.Reply));
            expected.AbortsWatcher |= single.AbortsWatcher && KnownDifferences.AbortsMoreWatchers(command);
            Check($"WATCH during {subject}", $"{expected.AbortsWatcher}", $"{single.AbortsWatcher}", $"{piped.AbortsWatcher}");
            foreach (string key in keys)
            {
                _observed.Add(key);
                string[][] reads = [["PEXPIRETIME", key], DifferentialTests.ReadOf(server.Reader, key)];
                Check($"{key} after {subject}", Read(server), Read(alone), Read(behind));

                string Read(ObservedDatabase database) =>
                    string.Join(' ', database.Reader.SendAll(reads).Select((reply, i) => Format(reads[i][0], reply)));
            }
        }
    }
}

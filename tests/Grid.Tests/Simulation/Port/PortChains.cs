using Grid.Core.Tests.Commands;
using Grid.Histories;

namespace Grid.Tests.Simulation.Port;

/// <summary>
/// A writer pipelines a chain of scripts, transactions and sets, each of which writes a new key on any shard. A reader on any port reads all
/// of those keys atomically in the meantime, and must never find a gap.
/// </summary>
/// <param name="world">The simulation.</param>
/// <param name="random">The source of randomness.</param>
/// <param name="connect">Opens a connection to any port, or returns null.</param>
internal sealed class PortChains(World world, SimRandom random, Func<PortConnection?> connect)
{
    private const int MinLinks = 4;
    private const int MaxLinks = 10;
    private const int MaxReads = 3;
    private const string Written = "1,";
    private const string Overwritten = "2,";

    private readonly List<Link> _links = [];
    private PortConnection? _reader;

    public void Write(PortConnection writer)
    {
        Link[] chain = [.. Enumerable.Range(0, random.Between(MinLinks, MaxLinks)).Select(_ => AddLink())];
        bool followsSet = false;
        for (int i = 0; i < chain.Length; i++)
        {
            // Two sets in a row have no order.
            followsSet = !followsSet && random.Chance(0.2);
            if (followsSet)
                WriteOwnKey(writer, chain[i], ["SET", chain[i].Key, Written]);
            else
                WriteInOrder(writer, chain[i], chain[..i]);
            if (random.Chance(0.2))
                ReadBack(writer, chain[i]);
        }

        _reader = _reader is { IsOpen: true } ? _reader : connect();
        if (_reader is { Unanswered: 0 })
            Read(_reader, chain, MaxReads);
    }

    public void Check()
    {
        foreach (Link link in _links)
        {
            if (link is { Outcome: HistoryOutcome.Done, WasOvertaken: true })
                throw world.Violation($"Invariant P7: a later command of its connection has overtaken the write of {link.Key}.");
            string? value = world.Oracles[link.Shard].CommittedModel.ValueOf(SimPort.Keyspace, link.Key);
            if (link.Overwrite == HistoryOutcome.Done && value != Overwritten)
                throw world.Violation($"Invariant P8: an indeterminate write of {link.Key} has taken effect after a later one.");
            bool isExpected = value is null ? link.Outcome != HistoryOutcome.Done : value == Written && link.Outcome != HistoryOutcome.Refused;
            if (link.Overwrite == HistoryOutcome.Refused && !isExpected)
                throw world.Violation($"Invariant P1: the write of {link.Key} is {link.Outcome}, but the key has the value '{value}'.");
        }
    }

    /// <summary>Returns a call of the script that declares only its first key.</summary>
    private static string[] Script(params string[] pairs) => ["EVAL", SimScripts.Append, "1", pairs[0], .. pairs];

    /// <summary>Writes a link with a command on its key alone, and overwrites it if the outcome is unknown.</summary>
    private static void WriteOwnKey(PortConnection writer, Link link, string[] command) => writer.Send(command, reply =>
    {
        link.Outcome = writer.OutcomeOf(reply);
        if (link.Outcome != HistoryOutcome.Unknown || !writer.IsOpen)
            return;
        link.Overwrite = HistoryOutcome.Unknown;
        writer.Send(["SET", link.Key, Overwritten], later => link.Overwrite = writer.OutcomeOf(later));
    });

    private static void ReadBack(PortConnection writer, Link link) =>
        writer.Send(["GET", link.Key], reply => link.WasOvertaken |= reply is { Text: null });

    private Link AddLink()
    {
        int shard = random.Below(world.Plan.Shards);
        _links.Add(new Link(shard, world.KeyOf(shard, $"step{_links.Count}")));
        return _links[^1];
    }

    private void WriteInOrder(PortConnection writer, Link link, Link[] earlier)
    {
        double shape = random.NextFraction();
        if (shape < 0.05)
        {
            // The script fails after its write, because a key can't be empty.
            link.Outcome = HistoryOutcome.Refused;
            writer.Send(Script(link.Key, Written, "", Written));
        }
        else if (shape < 0.25)
        {
            writer.Send(["MULTI"]);
            writer.Send(["SET", link.Key, Written]);
            WriteOwnKey(writer, link, ["EXEC"]);
        }
        else if (shape < 0.55 && earlier.Length > 0)
        {
            Link undeclared = random.Pick(earlier);
            writer.Send(Script(link.Key, Written, undeclared.Key, ""), reply =>
            {
                link.Outcome = writer.OutcomeOf(reply);
                undeclared.WasOvertaken |= reply is { Items: [_, { Text: "" }] };
            });
        }
        else
        {
            WriteOwnKey(writer, link, Script(link.Key, Written));
        }
    }

    private void Read(PortConnection reader, Link[] chain, int readsLeft) => reader.Send(["MGET", .. chain.Select(link => link.Key)], reply =>
    {
        if (reader.OutcomeOf(reply) != HistoryOutcome.Done)
            return;
        world.Count("PortChainRead");
        Reply[] values = reply!.Items!;
        int last = Array.FindLastIndex(values, static value => value.Text == Written);
        for (int i = 0; i < last; i++)
            chain[i].WasOvertaken |= values[i].Text is null;
        if (last < chain.Length - 1 && readsLeft > 1 && reader.IsOpen)
            Read(reader, chain, readsLeft - 1);
    });

    private sealed record Link(int Shard, string Key)
    {
        public HistoryOutcome Outcome { get; set; } = HistoryOutcome.Unknown;

        /// <summary>The outcome of the later set. Without one, it counts as refused.</summary>
        public HistoryOutcome Overwrite { get; set; } = HistoryOutcome.Refused;

        public bool WasOvertaken { get; set; }
    }
}

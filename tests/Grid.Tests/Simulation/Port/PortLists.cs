using System.Globalization;
using Grid.Core.Tests.Commands;
using Grid.Histories;
using Grid.Histories.Transactions;

namespace Grid.Tests.Simulation.Port;

/// <summary>
/// Pipelines that append to lists on any shards and read them, with single commands, MULTI, WATCH and scripts. Half of the lists are stored
/// as strings. The checks use only the replies and the final state.
/// </summary>
/// <param name="world">The simulation.</param>
/// <param name="random">The source of the commands.</param>
/// <param name="hasWalks">Whether some scripts also follow chains of keys, which takes scouts.</param>
internal sealed class PortLists(World world, SimRandom random, bool hasWalks)
{
    private const int MaxSteps = 3;
    private const int MaxPipelined = 5;

    /// <summary>Only hands out keys and elements.</summary>
    private readonly ListHistory _keys = new(world);
    private readonly List<Call> _calls = [];

    /// <summary>Sends a pipeline on a connection that has no command in flight.</summary>
    public void Start(PortConnection connection)
    {
        if (random.Chance(0.25))
        {
            AppendIfUnchanged(connection);
            return;
        }

        // Scripts that start with the same key can share a transaction.
        int? home = random.Chance(0.3) ? random.Below(world.Plan.Shards) : null;
        for (int count = random.Between(1, MaxPipelined); count > 0; count--)
        {
            double shape = random.NextFraction();
            if (home is not null || shape < 0.2)
                RunScript(connection, home);
            else if (shape < 0.45)
                RunTransaction(connection);
            else if (shape < 0.55)
                ReadStrings(connection);
            else
                RunCommand(connection);
        }
    }

    public void Check()
    {
        List<ListTransaction> history =
            [.. _calls.Select(static (call, i) => new ListTransaction($"command {i}", call.SentUs, call.AnsweredUs, call.Outcome, call.Steps))];
        Dictionary<string, ListStep> final = _calls.SelectMany(static call => call.Steps).Select(static step => step.Key).Distinct().ToDictionary(
            static key => key, key => ListHistory.Read(key, world.Oracles[_keys.ShardOf(key)].CommittedModel.ValueOf(SimPort.Keyspace, key)));
        history.Add(new ListTransaction("the final state", world.NowUs + 1, world.NowUs + 1, HistoryOutcome.Done, [.. final.Values]));
        if (SerializabilityChecker.Check(history) is [var anomaly, ..])
            throw world.Violation($"Invariant P1: {anomaly}");
        foreach (IGrouping<PortConnection, Call> calls in _calls.GroupBy(static call => call.Connection))
            CheckOrder(calls, final);
    }

    private static string[] CommandOf(ListStep step) =>
        step.Element is { } element ? ["RPUSH", step.Key, $"{element},"]
        : ListHistory.IsString(step.Key) ? ["GET", step.Key]
        : ["LRANGE", step.Key, "0", "-1"];

    /// <summary>Checks that no step on a key takes effect before an earlier one that succeeded, unless both only read.</summary>
    private void CheckOrder(IEnumerable<Call> calls, Dictionary<string, ListStep> final)
    {
        Dictionary<string, int> appended = [];
        Dictionary<string, int> seen = [];
        foreach (Call call in calls)
        {
            bool isDone = call.Outcome == HistoryOutcome.Done;
            foreach (ListStep step in call.Steps.Where(step => isDone || step.Element is not null))
            {
                // The length of the list after the step, which is 0 for an append that took no effect.
                int length = step.Element is { } element ? final[step.Key].Elements!.ToList().IndexOf(element) + 1 : step.Elements!.Count;
                bool isInOrder = step.Element is null
                    ? length >= appended.GetValueOrDefault(step.Key)
                    : length == 0 || length > seen.GetValueOrDefault(step.Key);
                if (!isInOrder)
                    throw world.Violation($"Invariant P2: '{step}', sent at {call.SentUs} us, overtakes an earlier command of its connection.");
                if (isDone)
                    seen[step.Key] = Math.Max(length, seen.GetValueOrDefault(step.Key));
                if (isDone && step.Element is not null)
                    appended[step.Key] = length;
            }
        }
    }

    private void RunCommand(PortConnection connection)
    {
        Call call = Begin(connection, "Command", [DrawStep(appends: random.Chance(0.6), canAppendToString: false)]);
        connection.Send(CommandOf(call.Steps[0]), reply => End(call, reply, static reply => [reply]));
    }

    private void ReadStrings(PortConnection connection)
    {
        Call call = Begin(connection, "Command", [DrawString(appends: false), DrawString(appends: false)]);
        connection.Send(["MGET", .. call.Steps.Select(static step => step.Key)], reply => End(call, reply, static reply => reply.Items));
    }

    private void RunTransaction(PortConnection connection)
    {
        Call call = Begin(connection, "Exec", DrawSteps(canAppendToString: false));
        connection.Send(["MULTI"]);
        foreach (ListStep step in call.Steps)
            connection.Send(CommandOf(step));
        connection.Send(["EXEC"], reply => End(call, reply, static reply => reply.Items));
    }

    private void RunScript(PortConnection connection, int? home)
    {
        ListStep[] steps = DrawSteps(canAppendToString: true);
        if (home is { } shard)
            steps[0] = _keys.NextStep(shard, list: 1, appends: true);
        Call call = Begin(connection, "Script", steps);
        bool writes = Array.Exists(steps, static step => step.Element is not null);
        bool isByHash = random.Chance(0.7);
        bool walks = hasWalks && writes && !isByHash && random.Chance(0.3);
        string[] declared = [.. steps.Take(random.Chance(0.8) ? steps.Length : 1).Select(static step => step.Key)];
        string[] command =
        [
            (isByHash ? "EVALSHA" : "EVAL") + (writes ? "" : "_RO"),
            isByHash ? SimScripts.AppendSha : walks ? SimScripts.AppendBetweenWalks : SimScripts.Append,
            declared.Length.ToString(CultureInfo.InvariantCulture),
            .. declared,
            .. steps.SelectMany(static step => (string[])[step.Key, step.Element is { } element ? $"{element}," : ""]),
        ];
        connection.Send(command, reply => End(call, reply, static reply => reply.Items));
    }

    /// <summary>Rewrites a string, which would lose another client's element if WATCH missed its write.</summary>
    private void AppendIfUnchanged(PortConnection connection)
    {
        ListStep append = DrawString(appends: true);
        connection.Send(["WATCH", append.Key]);
        connection.Send(["GET", append.Key], text =>
        {
            if (!connection.IsOpen)
                return;
            if (connection.OutcomeOf(text) != HistoryOutcome.Done)
            {
                connection.Send(["UNWATCH"]);
                return;
            }

            Call call = Begin(connection, "Watched", [append]);
            connection.Send(["MULTI"]);
            connection.Send(["SET", append.Key, $"{text!.Text}{append.Element},"]);
            connection.Send(["EXEC"], reply => End(call, reply, static reply => reply.Items));
        });
    }

    private ListStep[] DrawSteps(bool canAppendToString) =>
        [.. Enumerable.Range(0, random.Between(2, MaxSteps)).Select(_ => DrawStep(random.Chance(0.5), canAppendToString))];

    private ListStep DrawStep(bool appends, bool canAppendToString)
    {
        int list = random.Below(ListHistory.ListsPerShard);
        return _keys.NextStep(random.Below(world.Plan.Shards), appends && !canAppendToString ? list | 1 : list, appends);
    }

    private ListStep DrawString(bool appends) => _keys.NextStep(random.Below(world.Plan.Shards), list: 0, appends);

    private Call Begin(PortConnection connection, string kind, ListStep[] steps)
    {
        _calls.Add(new Call(connection, kind, steps, world.NowUs));
        return _calls[^1];
    }

    /// <summary>Records a reply. The function returns the result of each step, or null if WATCH has discarded the transaction.</summary>
    private void End(Call call, Reply? reply, Func<Reply, Reply[]?> resultsOf)
    {
        call.AnsweredUs = world.NowUs;
        call.Outcome = call.Connection.OutcomeOf(reply);
        if (call.Outcome != HistoryOutcome.Done)
            return;
        if (resultsOf(reply!) is not { } results)
        {
            call.Outcome = HistoryOutcome.Refused;
            world.Count("PortWatchFailed");
            return;
        }

        world.Count($"Port{call.Kind}");
        for (int i = 0; i < call.Steps.Length; i++)
        {
            if (results[i].IsError)
                world.Fail($"Invariant P1: '{call.Steps[i]}' fails inside a transaction: {results[i].Text}");
            else if (call.Steps[i].Element is null)
                call.Steps[i] = ListHistory.Read(call.Steps[i].Key, string.Concat(results[i].Texts));
        }
    }

    /// <summary>A command, transaction or script. Its reads are replaced with their results.</summary>
    private sealed record Call(PortConnection Connection, string Kind, ListStep[] Steps, long SentUs)
    {
        public HistoryOutcome Outcome { get; set; } = HistoryOutcome.Unknown;

        public long AnsweredUs { get; set; }
    }
}

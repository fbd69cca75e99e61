using Grid.Replication.Consensus;

namespace Grid.Tests.Consensus.Simulated;

/// <summary>The virtual time, network and silos of one run. It is single-threaded, so the same seed gives the same run.</summary>
internal sealed class RegisterWorld
{
    private const int AnswerMsMax = 60;

    private readonly PriorityQueue<Action, (long At, long Order)> _events = new();
    private readonly HashSet<(SimSilo From, SimSilo To)> _cuts = [];
    private long _order;

    public RegisterWorld(ulong seed, Func<RunPlan, RunPlan>? change = null)
    {
        Random = new SimRandom(seed);
        Plan = RunPlan.Draw(Random);
        Plan = change?.Invoke(Plan) ?? Plan;
        Sets = new SetsOfRun(this);
        Silos = [.. Enumerable.Range(0, Plan.Silos).Select(i => new SimSilo(this, i, isDiskless: i >= Plan.Silos - Plan.DisklessSilos))];
    }

    public SimRandom Random { get; }

    public RunPlan Plan { get; }

    public IReadOnlyList<SimSilo> Silos { get; }

    public RegisterHistory History { get; } = new();

    public SetsOfRun Sets { get; }

    public long NowMs { get; private set; }

    /// <summary>The number of events processed.</summary>
    public long Steps { get; private set; }

    /// <summary>Whether fault injection has ended.</summary>
    public bool IsQuiet { get; private set; }

    /// <summary>The failure that a task threw, if any.</summary>
    public Exception? Broken { get; private set; }

    public void At(long delayMs, Action action) => _events.Enqueue(action, (NowMs + delayMs, _order++));

    /// <summary>Advances time until a condition holds or no events are left.</summary>
    public void Run(Func<bool> until)
    {
        while (!until() && _events.TryDequeue(out Action? action, out (long At, long Order) when))
        {
            NowMs = when.At;
            Steps++;
            action();
            if (Broken is { } broken)
                throw broken;
        }
    }

    /// <summary>Starts a task on virtual time. An exception from it ends the run.</summary>
    public void Start(Func<Task> something)
    {
        _ = GuardAsync();

        async Task GuardAsync()
        {
            try
            {
                await something().ConfigureAwait(false);
            }
            catch (Exception broken)
            {
                Broken ??= broken;
            }
        }
    }

    /// <summary>Ends fault injection. From now on all messages arrive and all silos run.</summary>
    public void EndFaults()
    {
        IsQuiet = true;
        _cuts.Clear();
        foreach (SimSilo silo in Silos)
        {
            silo.Thaw();
            if (silo.Process is null)
                silo.Start();
        }
    }

    public void Cut(SimSilo from, SimSilo to, long forMs)
    {
        _cuts.Add((from, to));
        At(forMs, () => _cuts.Remove((from, to)));
    }

    public bool Reaches(SimSilo from, SimSilo to) => !_cuts.Contains((from, to));

    /// <summary>Sends a request to a voter. The callback runs at least once, with a reply or a timeout, and may run again.</summary>
    public void Ask(SimProcess from, VoterCall call, Action<VoterAnswer> answered)
    {
        SimSilo to = Silos.First(silo => silo.Address == call.To.Address);
        if (call.Request is SucceedRequest succeed)
            Sets.OnProposed(succeed.Next.Set);
        from.After(AnswerMsMax, () => answered(new NoAnswer()));
        Send(from.Silo, to, process => process.Take(call, answer => Send(to, from.Silo, back =>
        {
            if (back == from)
                answered(answer);
        })));
    }

    /// <summary>Sends a message, which may be lost, delayed or duplicated.</summary>
    private void Send(SimSilo from, SimSilo to, Action<SimProcess> arrive)
    {
        if (from == to)
        {
            At(0, () => to.Receive(arrive));
            return;
        }

        bool isLost = !IsQuiet && Random.Chance(Plan.Loss);
        for (int copies = isLost ? 0 : !IsQuiet && Random.Chance(Plan.Doubles) ? 2 : 1; copies > 0; copies--)
        {
            bool isLate = !IsQuiet && Random.Chance(Plan.Late);
            At(isLate ? Random.Between(50, Random.Pick([500, 5000, 120_000])) : Random.Between(1, 5), () =>
            {
                if (Reaches(from, to))
                    to.Receive(arrive);
            });
        }
    }
}

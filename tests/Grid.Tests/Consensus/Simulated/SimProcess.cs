using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Replication.Consensus;

namespace Grid.Tests.Consensus.Simulated;

/// <summary>A silo's process: a voter, which replies only after flushing, and a proposer.</summary>
internal sealed class SimProcess
{
    private readonly RegisterWorld _world;
    private readonly RegisterVoter _voter;
    private readonly Queue<(long After, Action Answer)> _waiting = new();
    private long _entries;
    private long _flushed;
    private bool _isFlushing;

    public SimProcess(RegisterWorld world, SimSilo silo, RegisterVoter voter)
    {
        (_world, Silo, _voter) = (world, silo, voter);
        Proposer = new SimProposer(world, this);
        Work = new SimWork(world, this);
    }

    public SimSilo Silo { get; }

    public SimProposer Proposer { get; }

    public SimWork Work { get; }

    public bool IsDead { get; set; }

    /// <summary>The entries that are not flushed yet.</summary>
    public List<VoterEntry> Unflushed { get; } = [];

    /// <summary>The set in which the voter votes.</summary>
    public VoterSet? VotesIn => _voter.Set;

    public void Begin() => _world.Start(Work.RunAsync);

    /// <summary>Schedules an action, which is dropped if the process ends first.</summary>
    public void After(long delayMs, Action action) => _world.At(delayMs, () => Silo.Receive(process =>
    {
        if (process == this)
            action();
    }));

    public Task PauseAsync(long ms)
    {
        TaskCompletionSource over = new();
        After(ms, over.SetResult);
        return over.Task;
    }

    /// <summary>Bootstraps the cluster.</summary>
    public void Found(VoterSet first) => Take(new VoterCall(0, Silo.Voter, first, new InstallRequest(new Succession(first, []))), static _ => { });

    /// <summary>Handles a request. The reply is sent after all the state that it depends on is flushed.</summary>
    public void Take(VoterCall call, Action<VoterAnswer> answer)
    {
        VoterRequest request = _world.Plan.Encodes ? Recode(call.Request, VoterCodec.Write, static (ref from) => VoterCodec.ReadRequest(ref from)) : call.Request;
        VoterStep step = _voter.Handle(call.To.Id, call.Set.Cluster, call.Set.Number, request);
        VoterAnswer reported = _world.Plan.Encodes ? Recode(step.Answer, VoterCodec.Write, static (ref from) => VoterCodec.ReadAnswer(ref from)) : step.Answer;
        if (step.Entry is { } entry)
        {
            _world.Sets.OnEntry(entry);
            if (!Silo.IsDiskless)
                Unflushed.Add(_world.Plan.Encodes ? Recode(entry, VoterCodec.Write, static (ref from) => VoterCodec.ReadEntry(ref from)) : entry);
            _entries++;
        }

        bool isEarly = _world.Plan.Mutant switch
        {
            ShellMutant.PromisesBeforeFlush => request is PrepareRequest,
            ShellMutant.AcceptsBeforeFlush => request is AcceptRequest,
            _ => false,
        };
        if (Silo.IsDiskless || isEarly)
        {
            answer(reported);
            return;
        }

        _waiting.Enqueue((_entries, () => answer(reported)));
        Flush();
    }

    private void Flush()
    {
        while (_waiting.TryPeek(out (long After, Action Answer) first) && first.After <= _flushed)
            _waiting.Dequeue().Answer();
        if (_isFlushing || _waiting.Count == 0)
            return;
        _isFlushing = true;
        int count = Unflushed.Count;
        After(_world.Random.Between(0, _world.Plan.DiskMsMax), () =>
        {
            Silo.Write(Unflushed.Take(count));
            Unflushed.RemoveRange(0, count);
            _flushed += count;
            _isFlushing = false;
            Flush();
        });
    }

    private delegate T Reading<T>(ref SpanReader from);

    private static T Recode<T>(T message, Action<PooledBuffer, T> write, Reading<T> read)
    {
        PooledBuffer buffer = PooledBuffer.Rent(256);
        write(buffer, message);
        SpanReader reader = new(buffer.Span);
        T again = read(ref reader);
        buffer.Release();
        return again;
    }
}

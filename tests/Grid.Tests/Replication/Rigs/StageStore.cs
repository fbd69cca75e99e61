using Grid.Replication.Primary;
using Grid.Replication.Records;

namespace Grid.Tests.Replication.Rigs;

/// <summary>
/// The stage's shard record store. A compare-and-set uses the previous version's nonce and takes one step. Replies can be lost and writes
/// delayed; a writer without a reply resolves the outcome as a silo does.
/// </summary>
internal sealed class StageStore(Stage stage, ShardRecord first)
{
    /// <summary>How long a writer waits for a reply before it reads the record back.</summary>
    private const int WaitLimitMs = 300;

    private Fault? _next;

    public ShardRecord Current { get; private set; } = first;

    /// <summary>Applies the next write but drops its reply.</summary>
    public void LoseNextAnswer() => Expect("takes effect, its answer is lost", new Fault(Stage.StepMs, Lands: true));

    /// <summary>Drops the next write without notifying the writer.</summary>
    public void LoseNextWrite() => Expect("is lost on its way", new Fault(Stage.StepMs, Lands: false));

    /// <summary>Delays the next write, so that the writer times out before it takes effect.</summary>
    public void DelayNextWrite(int ms) => Expect($"takes {ms} ms to arrive", new Fault(ms, Lands: true));

    /// <summary>Performs a compare-and-set. Calls <paramref name="done"/> when the outcome is known, unless the writer is gone.</summary>
    public void Write(string writer, ShardRecord record, Guid expected, Func<bool> stillWanted, Action<RecordOutcome, ShardRecord> done) =>
        Attempt(new Pending(writer, record, expected, stillWanted, done));

    private void Attempt(Pending write)
    {
        Fault? fault = _next;
        _next = null;
        stage.At(stage.Ms + (fault?.AfterMs ?? Stage.StepMs), () =>
        {
            bool lands = fault is not { Lands: false } && Current.Nonce == write.Expected;
            if (lands)
                Current = write.Record;
            if (fault is null)
                Settle(write, "");
            else
                stage.Print("store", $"v{write.Record.Version} of {write.Writer} {(lands ? "takes effect" : fault.Lands ? "comes too late: the record is another one by now" : "is lost")}");
        });
        if (fault is not null)
            stage.At(stage.Ms + WaitLimitMs, () => Poll(write));
    }

    /// <summary>Resolves a timed-out write. The writer's own nonce or a newer record settles it; the old record proves nothing.</summary>
    private void Poll(Pending write)
    {
        if (write.IsSettled || !write.StillWanted())
            return;
        if (Current.Nonce == write.Expected)
        {
            stage.Print(write.Writer, $"still reads v{Current.Version}: its write may yet land, so it is sent again as it was");
            Attempt(write);
        }
        else
        {
            Settle(write, Current.Nonce == write.Record.Nonce ? "reads its own nonce: written" : $"reads v{Current.Version} of somebody else");
        }
    }

    private void Settle(Pending write, string how)
    {
        if (write.IsSettled || !write.StillWanted())
            return;
        write.IsSettled = true;
        if (how.Length > 0)
            stage.Print(write.Writer, how);
        write.Done(Current.Nonce == write.Record.Nonce ? RecordOutcome.Written : RecordOutcome.Conflict, Current);
    }

    private void Expect(string what, Fault fault)
    {
        stage.Act($"the store: the next write {what}");
        _next = fault;
    }

    private sealed record Fault(int AfterMs, bool Lands);

    private sealed record Pending(string Writer, ShardRecord Record, Guid Expected, Func<bool> StillWanted, Action<RecordOutcome, ShardRecord> Done)
    {
        public bool IsSettled { get; set; }
    }
}

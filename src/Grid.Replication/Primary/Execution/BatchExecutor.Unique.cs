using System.Text;
using Grid.Commands.Stores;
using Grid.Commands.Unique;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;

namespace Grid.Replication.Primary.Execution;

/// <content>Keeps sets and increments from bypassing a unique index, which only the command engine checks.</content>
internal sealed partial class BatchExecutor
{
    private readonly ReusableBuffer _setCommand = new();

    /// <summary>Runs a set as a command, or rejects an increment. Returns false if the keyspace has no unique index.</summary>
    private bool TryExecuteConstrained(ref BatchRun run, PrimaryKeyspace? keyspace, in Operation operation)
    {
        string name = keyspace?.Data.Name ?? Encoding.UTF8.GetString(operation.Keyspace);
        if (run.Unique!.Of(name).Length == 0)
            return false;
        if (operation.Kind == OperationKind.Set)
        {
            ExecuteAsCommand(ref run, keyspace, operation);
            return true;
        }

        byte[] error = Encoding.UTF8.GetBytes(
            $"ERR keyspace '{name}' has a unique index. " +
            "Increment the key in a batch or a transaction, or keep counters in another keyspace");
        new OperationResult { Status = OperationStatus.Invalid, HasValue = true, Value = error }.Write(run.Reply);
        return true;
    }

    private void ExecuteAsCommand(ref BatchRun run, PrimaryKeyspace? keyspace, in Operation write)
    {
        _setCommand.Clear();
        PlainWrites.Encode(write, _setCommand.Buffer);
        Operation command = new()
        {
            Number = write.Number,
            Kind = OperationKind.WriteCommand,
            Keyspace = write.Keyspace,
            Key = write.Key,
            Value = _setCommand.Buffer.Span,
        };
        int start = run.Reply.Length;
        run.PlainWrite = write.Kind;
        Commands.Execute(ref run, keyspace, command);
        run.PlainWrite = null;
        _setCommand.Clear();

        // A call that has left the batch gets its result later.
        if (run.Reply.Length > start)
            SetCommand.ConvertResult(run.Reply, start);
    }
}

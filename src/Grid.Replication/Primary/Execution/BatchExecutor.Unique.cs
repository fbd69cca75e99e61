using System.Text;
using Grid.Commands.Stores;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;

namespace Grid.Replication.Primary.Execution;

/// <content>Keeps sets and increments from bypassing a unique index, which only the command engine checks.</content>
internal sealed partial class BatchExecutor
{
    private readonly ReusableBuffer _setCommand = new();

    private static bool HasUniqueIndex(in BatchRun run, PrimaryKeyspace? keyspace, in Operation operation) =>
        run.Unique?.Of(keyspace?.Data.Name ?? Encoding.UTF8.GetString(operation.Keyspace)).Length > 0;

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
            PlainWrites.ConvertResult(run.Reply, start);
    }
}

using System.Runtime.ExceptionServices;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.TypeChanges;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;

namespace Grid.Silo.Commands;

/// <summary>One call of a procedure. It enforces the call's limits, and keeps user code from reaching the transaction later or elsewhere.</summary>
internal sealed class ProcedureCall(CommandContext context, GridOptions options, PooledBuffer replies) : IProcedureCall
{
    private readonly int _thread = Environment.CurrentManagedThreadId;
    private readonly long _nowMs = context.NowMs;
    private ExceptionDispatchInfo? _fatal;
    private int _operations;
    private long _bytes;
    private bool _hasEnded;

    public DateTimeOffset UtcNow => DateTimeOffset.FromUnixTimeMilliseconds(_nowMs);

    public UpdateScope Scope => field ??= new UpdateScope();

    /// <summary>The text of the most recent error reply.</summary>
    public string? LastError { get; private set; }

    public ReadOnlySpan<byte> Execute(string keyspace, ReadOnlySpan<byte> command)
    {
        if (Environment.CurrentManagedThreadId != _thread || _hasEnded)
            throw new InvalidOperationException("A procedure's context and collections can be used only on its thread, until it returns.");
        if (_fatal is null)
        {
            try
            {
                return Run(keyspace, command);
            }
            catch (Exception failure)
            {
                // The command may have written partially, so the call fails even if the procedure catches the exception.
                _fatal = ExceptionDispatchInfo.Capture(failure);
            }
        }

        throw CommandErrors.Of(CommandContext.Describe(_fatal.SourceException), keyspace);
    }

    /// <summary>Fetches the declared keys together if one fetch was not enough, because each miss runs the procedure again.</summary>
    public void PrefetchDeclaredKeys(GridProcedure procedure, ProcedureContext procedureContext, ReadOnlySpan<byte> argument)
    {
        if (!context.NeedsSecondFetch)
            return;
        GridKey[] keys;
        try
        {
            keys = procedure.DeclaredKeys(procedureContext, argument);
        }
        catch (Exception)
        {
            // The reference may depend on something that only the caller has. The call then finds its keys one by one.
            return;
        }

        foreach (GridKey key in keys.AsSpan(0, Math.Min(keys.Length, options.MaxProcedureOperations)))
            context.Prefetch(key.Span);
    }

    /// <summary>Ends the call, and throws the error that it cannot recover from, if there was one.</summary>
    public void End()
    {
        _hasEnded = true;
        _fatal?.Throw();
    }

    /// <exception cref="CommandException">The call exceeds its limit.</exception>
    public void CountBytes(int bytes)
    {
        if ((_bytes += bytes) > options.MaxProcedureBytes)
            throw Exceeded($"read, write and return at most {options.MaxProcedureBytes} bytes", nameof(GridOptions.MaxProcedureBytes));
    }

    private static CommandException Exceeded(string limit, string setting) =>
        CommandException.Limit($"a call of a procedure can {limit}. Split the work, or raise {GridConstants.ConfigurationSection}:{setting}");

    private ReadOnlySpan<byte> Run(string keyspace, ReadOnlySpan<byte> command)
    {
        if (++_operations > options.MaxProcedureOperations)
            throw Exceeded($"run at most {options.MaxProcedureOperations} operations", nameof(GridOptions.MaxProcedureOperations));
        CountBytes(command.Length);
        CallMemory.Check();
        replies.Truncate(0);
        if (!context.TryCall(keyspace, command, new RespWriter(replies, isResp3: true)))
            LastError = System.Text.Encoding.UTF8.GetString(new RespReader(replies.Span).Read().Text);
        context.EndIfVoid();
        CountBytes(replies.Length);
        return replies.Span;
    }
}

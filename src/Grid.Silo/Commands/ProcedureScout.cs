using Grid.Client.Commands;
using Grid.Client.TypeChanges;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;

namespace Grid.Silo.Commands;

/// <summary>Runs a procedure on a thread of its own, which waits at each miss until the key has been fetched.</summary>
/// <remarks>
/// A procedure may block on its context's tasks, because they are always complete. Only a thread can therefore suspend it. That thread
/// never uses the shard: it passes each command to the thread in <see cref="TryAdvance"/>, and the two take turns.
/// </remarks>
internal sealed class ProcedureScout : IScout, IProcedureCall
{
    /// <summary>The limit on the scouts of a process. A further call is evaluated again for each key.</summary>
    private const int MaxThreads = 64;

    /// <summary>The longest wait for a reply. It ends the thread of a call that has failed.</summary>
    private const int MaxWaitMs = 2000;

    private static int _threads;

    private readonly object _lock = new();
    private readonly CommandContext _context;

    /// <summary>A scout can be abandoned at any time, so the garbage collector frees its buffers.</summary>
    private readonly PooledBuffer _command = PooledBuffer.Rent(256);
    private readonly PooledBuffer _reply = PooledBuffer.Rent(256);
    private string _keyspace = "";
    private long _remainingOperations;
    private long _remainingBytes;
    private int _thread;
    private ScoutState _state;

    private ProcedureScout(CommandContext context, GridOptions options)
    {
        _context = context;
        _remainingOperations = options.MaxProcedureOperations;
        _remainingBytes = options.MaxProcedureBytes;
        UtcNow = DateTimeOffset.FromUnixTimeMilliseconds(context.NowMs);
    }

    private enum ScoutState
    {
        Running,
        AwaitsReply,
        Ended,
    }

    public bool CanBlock => true;

    public DateTimeOffset UtcNow { get; }

    public UpdateScope Scope => field ??= new UpdateScope();

    /// <summary>Starts a procedure, or returns null if no thread is available.</summary>
    public static ProcedureScout? TryStart(CommandContext context, GridOptions options, Action<IProcedureCall> procedure)
    {
        ProcedureScout? started = null;
        try
        {
            if (Interlocked.Increment(ref _threads) > MaxThreads)
                return null;
            ProcedureScout scout = new(context, options);
            new Thread(() => scout.Run(procedure)) { IsBackground = true, Name = "Grid scout" }.UnsafeStart();
            return started = scout;
        }
        catch (OutOfMemoryException)
        {
            // The process has reached its limit of threads.
            return null;
        }
        finally
        {
            if (started is null)
                Interlocked.Decrement(ref _threads);
        }
    }

    public bool TryAdvance()
    {
        Transaction transaction = _context.Transaction;
        _context.BeginUserCode();
        try
        {
            while (TryWaitForCommand())
            {
                if (!TryRunCommand(transaction.Remote!))
                    return true;
                _remainingBytes -= _command.Length + _reply.Length;

                // The reply is a guess if a key must be loaded from a backing store.
                if (--_remainingOperations < 0 || _remainingBytes < 0 || transaction.Misses is not null)
                    return false;
                Change(ScoutState.Running);
            }

            return false;
        }
        finally
        {
            _context.EndUserCode();
        }
    }

    public void Abandon() => Change(ScoutState.Ended);

    public ReadOnlySpan<byte> Execute(string keyspace, ReadOnlySpan<byte> command)
    {
        lock (_lock)
        {
            if (_state == ScoutState.Running && Environment.CurrentManagedThreadId == _thread)
            {
                _keyspace = keyspace;
                _command.Truncate(0);
                _command.Write(command);
                Change(ScoutState.AwaitsReply);
                if (Monitor.Wait(_lock, MaxWaitMs) && _state == ScoutState.Running)
                    return _reply.Span;
            }

            Abandon();
        }

        throw CommandErrors.Of(CommandException.NotFetched().Message, keyspace);
    }

    private void Run(Action<IProcedureCall> procedure)
    {
        try
        {
            _thread = Environment.CurrentManagedThreadId;
            procedure(this);
        }
        catch (Exception)
        {
            // The next evaluation reports the failure if it is real.
        }
        finally
        {
            Interlocked.Decrement(ref _threads);
            Abandon();
        }
    }

    /// <summary>Waits for as long as the procedure computes, as an evaluation does.</summary>
    private bool TryWaitForCommand()
    {
        lock (_lock)
        {
            while (_state == ScoutState.Running)
                Monitor.Wait(_lock);
            return _state == ScoutState.AwaitsReply;
        }
    }

    /// <returns>False if the command has missed.</returns>
    private bool TryRunCommand(RemoteView view)
    {
        long misses = view.Misses;
        _reply.Truncate(0);
        try
        {
            _context.TryCall(_keyspace, _command.Span, new RespWriter(_reply, isResp3: true));
        }
        catch (CommandException) when (view.Misses != misses)
        {
            // The command has exceeded the limit on guesses.
        }

        return view.Misses == misses;
    }

    private void Change(ScoutState state)
    {
        lock (_lock)
        {
            if (_state != ScoutState.Ended)
                _state = state;
            Monitor.PulseAll(_lock);
        }
    }
}

using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Storage;

namespace Grid.Commands.Batches;

/// <summary>Commands that keep an interactive transaction from starving. They only affect who waits for whom, never a result.</summary>
/// <remarks>
/// Durations and ages are limited, so that a client cannot keep others from a key. For a user who may only read, the commands succeed but
/// delay no writer.
/// </remarks>
internal static class PriorityCommands
{
    /// <summary>The greatest age with which a reservation starts, and the longest time for which it can be renewed.</summary>
    public const int MaxReservationAgeMs = 5000;

    private const int MaxDurationMs = 2000;

    /// <summary>A call must be able to pass the oldest reservation.</summary>
    private const int MaxPriorityAgeMs = (2 * MaxReservationAgeMs) + 1000;

    public static CommandSpec[] All =>
    [
        new("GRID.RESERVE", 5, KeyAccess.Read, Reserve),
        new("GRID.PRIORITY", 3, KeyAccess.None, Prioritize) { CanWrite = true, Keys = (0, 0, 1) },
    ];

    /// <summary><c>GRID.RESERVE key owner started duration</c> replies with the start time, or 0 for none. A new owner passes 0.</summary>
    private static void Reserve(CommandContext context, CommandArguments arguments)
    {
        (long owner, long requestedMs, long nowMs) = (arguments.NonNegative(2), arguments.NonNegative(3), context.Transaction.ClockMs);
        if (!context.MayChange(context.Keyspace))
        {
            context.Reply.Integer(0);
            return;
        }

        long startedMs = requestedMs == 0 ? nowMs - 1 : Math.Max(requestedMs, nowMs - MaxReservationAgeMs);
        int durationMs = (int)Math.Min(arguments.NonNegative(4), MaxDurationMs);
        context.Transaction.Reservation = new KeyReservation(context.Keyspace, KeyHash.Compute(arguments[1]), owner, startedMs, durationMs);
        context.Reply.Integer(startedMs);
    }

    /// <summary><c>GRID.PRIORITY started command</c> runs a command as if it had been waiting for its keys since a time.</summary>
    private static void Prioritize(CommandContext context, CommandArguments arguments)
    {
        long startedMs = Math.Max(arguments.NonNegative(1), context.Transaction.ClockMs - MaxPriorityAgeMs);
        try
        {
            context.Call(context.Keyspace, arguments[2], context.Reply);
        }
        finally
        {
            // A call that fails or has yet to fetch its keys queues for them too.
            context.Transaction.PriorityMs = context.Transaction.Keyspaces.Any(context.MayChange) ? startedMs : null;
        }
    }
}

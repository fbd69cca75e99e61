using System.Runtime.CompilerServices;
using Grid.Client;
using Grid.Client.Serialization.RoundTrips;
using Newtonsoft.Json.Serialization;

namespace Grid.OrleansProviders;

/// <summary>Limits the nesting of a state while Newtonsoft.Json writes it, because that library limits only its reader.</summary>
/// <remarks>The library rethrows an exception at each level, which needs more stack, so a check of the stack alone comes too late.</remarks>
internal static class StateDepth
{
    /// <summary>Above the reader's default, so that the check of a write can name the member of a slightly deeper state.</summary>
    private const int MinLimit = 128;

    [ThreadStatic]
    private static int _depth;

    /// <summary>Call this before each write, because one that has failed leaves its depth behind.</summary>
    public static void Reset() => _depth = 0;

    /// <summary>Makes the contract of an object, a list or a dictionary count its level.</summary>
    /// <param name="contract">Any contract.</param>
    /// <param name="readerLimit">The depth up to which the settings can read a state, or null if they have no limit.</param>
    public static void Count(JsonContract contract, int? readerLimit)
    {
        // The library refuses to read an array or an immutable collection that has a callback.
        Type type = contract.UnderlyingType;
        bool isFilled = TypeFacts.IsGeneric(type, typeof(List<>)) || TypeFacts.IsGeneric(type, typeof(Dictionary<,>));
        if (contract is not JsonObjectContract && !isFilled)
            return;
        int limit = Math.Max(readerLimit ?? int.MaxValue, MinLimit);
        contract.OnSerializingCallbacks.Add((_, _) => Enter(limit));
        contract.OnSerializedCallbacks.Add(static (_, _) => _depth--);
    }

    private static void Enter(int limit)
    {
        if (++_depth <= limit && RuntimeHelpers.TryEnsureSufficientExecutionStack())
            return;
        Reset();
        throw new GridSerializationException(
            "The grain state is nested too deeply to be read back. Store a long chain of objects as a list.");
    }
}

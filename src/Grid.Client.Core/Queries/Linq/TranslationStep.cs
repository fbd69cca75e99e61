using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace Grid.Client.Queries.Linq;

/// <summary>One level of a translation on this thread. It limits the total work, which nested loops over captured lists multiply.</summary>
internal readonly ref struct TranslationStep
{
    /// <summary>Enough for 30 steps for each value of the longest list.</summary>
    private const int MaxSteps = 300_000;

    private const int ValuesPerStep = 4;

    [ThreadStatic]
    private static int _depth;

    [ThreadStatic]
    private static int _steps;

    /// <exception cref="NotSupportedException">The translation has become too large.</exception>
    public static TranslationStep Begin()
    {
        _steps = _depth == 0 ? 0 : _steps + 1;
        if (_steps > MaxSteps || !RuntimeHelpers.TryEnsureSufficientExecutionStack())
            throw ExpressionLimits.TooLarge();
        _depth++;
        return default;
    }

    /// <summary>Counts the values of a captured list.</summary>
    public static void CountValues(int count) => _steps += count / ValuesPerStep;

    [SuppressMessage("Performance", "CA1822", Justification = "A using statement needs an instance method.")]
    public void Dispose() => _depth--;
}

using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Grid.Client.Serialization;

/// <summary>Measures a key before its equality or a serializer visits it, because those recurse without a limit.</summary>
[RequiresUnreferencedCode(ReflectionSupport.Reason)]
[RequiresDynamicCode(ReflectionSupport.Reason)]
internal static class KeyDepth
{
    /// <summary>The deepest key that is accepted if it is already normal.</summary>
    public const int Max = 256;

    /// <summary>An instance that occurs several times counts each time.</summary>
    public const int MaxParts = 1 << 20;

    /// <summary>Returns the number of levels that have parts.</summary>
    /// <exception cref="NotSupportedException">The key exceeds a limit, or contains itself.</exception>
    public static int Of(object? key)
    {
        int parts = 0;
        return Measure(key, 0);

        int Measure(object? value, int depth)
        {
            if (depth > Max || ++parts > MaxParts || !RuntimeHelpers.TryEnsureSufficientExecutionStack())
            {
                throw new NotSupportedException(
                    $"the key contains itself, or has more than {Max} levels or more than {MaxParts} parts. Use a simpler key.");
            }

            int deepest = depth;
            if (value is Array array and not byte[])
            {
                foreach (object? element in array)
                    deepest = Math.Max(deepest, Measure(element, depth + 1));
            }
            else if (value is not null)
            {
                foreach (FieldInfo field in KeyParts.FieldsOf(value.GetType()))
                    deepest = Math.Max(deepest, Measure(field.GetValue(value), depth + 1));
            }

            return deepest;
        }
    }
}

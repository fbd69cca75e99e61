using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;

namespace Grid.Client.Serialization.RoundTrips;

/// <summary>Restores the order of stacks. JSON has the top element first, and a deserializer pushes that one first.</summary>
[RequiresUnreferencedCode(ReflectionSupport.Reason)]
[RequiresDynamicCode(ReflectionSupport.Reason)]
internal static class Stacks
{
    /// <summary>Returns an action that reverses a deserialized stack of a type in place.</summary>
    public static Action<object> CreateReverser(Type stack) => typeof(Stacks)
        .GetMethod(nameof(Reverse), BindingFlags.Static | BindingFlags.NonPublic)!
        .MakeGenericMethod(TypeFacts.ElementOf(stack)!)
        .CreateDelegate<Action<object>>();

    private static void Reverse<T>(object stack)
    {
        T[] elements = [.. ((IEnumerable)stack).Cast<T>()];
        switch (stack)
        {
            case Stack<T> plain:
                plain.Clear();
                Array.ForEach(elements, plain.Push);
                break;
            case ConcurrentStack<T> concurrent:
                concurrent.Clear();
                Array.ForEach(elements, concurrent.Push);
                break;
            case Stack untyped:
                untyped.Clear();
                Array.ForEach(elements, element => untyped.Push(element));
                break;
            case ImmutableStack<T> immutable:
                Overwrite(immutable, elements);
                break;
        }
    }

    /// <summary>
    /// The nodes are new and not yet shared. A converter could return another stack instead, but would hide the elements from queries.
    /// </summary>
    private static void Overwrite<T>(ImmutableStack<T> node, T[] elements)
    {
        FieldInfo? head = Array.Find(typeof(ImmutableStack<T>).GetFields(TypeFacts.Declared), static field => field.FieldType == typeof(T));
        for (int i = elements.Length - 1; i >= 0; i--, node = node.Pop())
            head?.SetValue(node, elements[i]);
    }
}

using Grid.Client;
using Grid.Client.Serialization;

namespace Grid.Tests.Serialization;

/// <summary>The role of some bytes in an entry.</summary>
internal enum Role
{
    Value,
    Key,
    NormalizedKey,
}

/// <summary>A value with its declared type.</summary>
internal abstract class Sample
{
    public abstract Type Type { get; }

    public static Sample Of<T>(T value) => new Typed<T>(value);

    public abstract byte[] Write(IGridSerializer serializer, Role role);

    public abstract Sample Read(IGridSerializer serializer, Role role, byte[] bytes);

    private sealed class Typed<T>(T value) : Sample
    {
        public override Type Type => typeof(T);

        public override byte[] Write(IGridSerializer serializer, Role role) => FormOf(serializer, role).Encode(value);

        public override Sample Read(IGridSerializer serializer, Role role, byte[] bytes) => Of(FormOf(serializer, role).Read(bytes));

        public override string ToString() => $"{typeof(T)} {value}";

        private static Form<T> FormOf(IGridSerializer serializer, Role role) => role switch
        {
            Role.Value => Form<T>.ForValues(serializer),
            Role.Key => Form<T>.For(serializer),
            _ => Form<T>.BuiltIn ?? new NormalKeyForm<T>(Form<T>.For(serializer), static () => false),
        };
    }
}

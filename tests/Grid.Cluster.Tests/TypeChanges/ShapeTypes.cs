using System.Runtime.Serialization;
using System.Text.Json.Serialization;

namespace Grid.Cluster.Tests.TypeChanges;

/// <summary>The generic types without an Orleans codec, from which shapes are composed.</summary>
internal static class Plain
{
    public record Record<T>(T Value, int Count);

    public sealed record Gift<T>(T Value, string Message) : Record<T>(Value, 0);

    public readonly record struct Struct<T>(T Value);

    public sealed record Initialized<T>
    {
        private static readonly Record<string> DefaultLimit = new("high", 100);

        public T Value { get; set; } = default!;

        public int Credits { get; set; } = 100;

        public bool IsActive { get; set; } = true;

        public List<string>? Roles { get; set; } = ["member"];

        public Record<string> Limit { get; set; } = DefaultLimit;

        public HashSet<string> Blocked { get; set; } = new(StringComparer.OrdinalIgnoreCase);
    }

    /// <summary>Callbacks restore its excluded member.</summary>
    public sealed class Normalizing<T> : IJsonOnDeserialized
    {
        public List<T> Values { get; set => Count = (field = value).Count; } = [];

        [JsonIgnore, IgnoreDataMember]
        public int Count { get; private set; }

        public void OnDeserialized() => Count = Values.Count;

        [OnDeserialized]
        internal void OnDeserialized(StreamingContext context) => OnDeserialized();
    }

    public sealed class Sparse<T>
    {
        public T Value { get; set; } = default!;

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public int Credits { get; set; } = 100;
    }

    public sealed class Page<T> : List<T>
    {
        public int Total { get; set; }

        public Page<T> With(IEnumerable<T> elements)
        {
            AddRange(elements);
            return this;
        }
    }

    /// <summary>An attribute cannot name a generic derived type, so the hierarchy is a member next to the value.</summary>
    public sealed record Paid<T>(T Value, List<Payment> Payments);

    [JsonDerivedType(typeof(Cash), "cash"), JsonDerivedType(typeof(Transfer), "transfer")]
    public abstract record Payment;

    public sealed record Cash(int Amount) : Payment;

    public sealed record Transfer : Payment
    {
        public bool IsSettled { get; private set; }

        public Transfer Settle(bool isSettled) => this with { IsSettled = isSettled };
    }
}

/// <summary>The generic types with an Orleans codec, from which shapes are composed.</summary>
internal static class Coded
{
    [GenerateSerializer]
    public record Record<T>(T Value, int Count);

    [GenerateSerializer]
    public sealed record Gift<T> : Record<T>
    {
        public Gift(T value)
            : base(value, 0)
        {
        }

        [Id(0)]
        public string? Message { get; set; }
    }

    [GenerateSerializer]
    public sealed class Initialized<T>
    {
        [Id(0)]
        public T Value { get; set; } = default!;

        [Id(1)]
        public int Credits { get; set; } = 100;

        [Id(2)]
        public List<string>? Roles { get; set; } = ["member"];
    }

#pragma warning disable ORLEANS0004 // A member lacks its ID on purpose.
    [GenerateSerializer]
    public sealed class Forgetful<T>
    {
        [Id(0)]
        public T Value { get; set; } = default!;

        public int Visits { get; set; }
    }
#pragma warning restore ORLEANS0004
}

using System.Text.Json.Serialization;

namespace Grid.Cluster.Tests.TypeChanges;

/// <summary>The types of an application's first release. <see cref="New"/> has the same names.</summary>
internal static class Old
{
    [GenerateSerializer]
    public enum Size { Small }

    [GenerateSerializer]
    public sealed record Optional(string Name);

    [GenerateSerializer]
    public sealed record Defaulted(string Name);

    [GenerateSerializer]
    public sealed record Undeclared
    {
        [Id(0)]
        public decimal Price { get; init; }
    }

    [GenerateSerializer]
    public sealed record Encapsulated
    {
        [Id(0)]
        public decimal Price { get; init; }
    }

    [GenerateSerializer]
    public sealed record Required(string Name);

    [GenerateSerializer]
    public sealed record Removed(string Name)
    {
        [Id(0)]
        public int Stock { get; init; }
    }

    [GenerateSerializer]
    public sealed record Shortened(string Name, string City);

    [GenerateSerializer]
    public sealed record Reordered(string Name, string City);

    [GenerateSerializer]
    public sealed record Renamed(decimal Price);

    [GenerateSerializer]
    public sealed record Declared
    {
        [Id(0)]
        public decimal Price { get; init; }
    }

    [GenerateSerializer]
    public sealed record Initialized
    {
        [Id(0)]
        public int Credits { get; init; }
    }

    [GenerateSerializer]
    public sealed record Widened(short Count);

    [GenerateSerializer]
    public sealed record Signed(byte Count);

    [GenerateSerializer]
    public sealed record Sized(Size Size);

    [GenerateSerializer]
    public sealed record Retyped(string Address);

    [GenerateSerializer, JsonDerivedType(typeof(Cash), "cash")]
    public abstract record Payment;

    [GenerateSerializer]
    public sealed record Cash(int Amount) : Payment;

    [GenerateSerializer, JsonDerivedType(typeof(Hound), "dog")]
    public abstract record Pet;

    [GenerateSerializer, Alias("Old+dog")]
    public sealed record Hound(string Name) : Pet;

    public sealed record Generated(string Name);
}

/// <summary>The types of the application's second release.</summary>
internal static class New
{
    [GenerateSerializer]
    public enum Size { Small, Large }

    [GenerateSerializer]
    public sealed record Optional(string Name, string? Note = null);

    [GenerateSerializer]
    public sealed record Defaulted(string Name, bool IsActive = true);

    [GenerateSerializer]
    public sealed record Undeclared
    {
        [Id(0)]
        public decimal UnitPrice { get; init; }
    }

    [GenerateSerializer]
    public sealed record Encapsulated
    {
        [Id(0)]
        public decimal Price { get; private set; }

        public static Encapsulated Of(decimal price) => new() { Price = price };
    }

    [GenerateSerializer]
    public sealed record Required(string Name)
    {
        [Id(0), JsonRequired]
        public int Stock { get; init; }
    }

    [GenerateSerializer]
    public sealed record Removed(string Name);

    [GenerateSerializer]
    public sealed record Shortened(string City);

    [GenerateSerializer]
    public sealed record Reordered(string City, string Name);

    [GenerateSerializer]
    public sealed record Renamed(decimal UnitPrice);

    [GenerateSerializer]
    public sealed record Declared
    {
        [Id(0), JsonPropertyName("price"), Newtonsoft.Json.JsonProperty("Price")]
        public decimal UnitPrice { get; init; }
    }

    [GenerateSerializer]
    public sealed record Initialized
    {
        [Id(0)]
        public int Credits { get; init; } = 100;
    }

    [GenerateSerializer]
    public sealed record Widened(long Count);

    [GenerateSerializer]
    public sealed record Signed(int Count);

    [GenerateSerializer]
    public sealed record Sized(Size Size);

    [GenerateSerializer]
    public sealed record Retyped(Optional Address);

    [GenerateSerializer, JsonDerivedType(typeof(Cash), "cash"), JsonDerivedType(typeof(Card), "card")]
    public abstract record Payment;

    [GenerateSerializer]
    public sealed record Cash(int Amount) : Payment;

    [GenerateSerializer]
    public sealed record Card(string Number) : Payment;

    [GenerateSerializer, JsonDerivedType(typeof(Dog), "dog")]
    public abstract record Pet;

    [GenerateSerializer, Alias("New+dog")]
    public sealed record Dog(string Name) : Pet;

    [GenerateSerializer]
    public sealed record Generated(string Name);
}

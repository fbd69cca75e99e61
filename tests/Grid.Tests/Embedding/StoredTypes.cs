using System.Text.Json.Serialization;

namespace Grid.Tests.Embedding;

#pragma warning disable SA1649, CA1822, CS0649, IDE0051, IDE0052
internal sealed record Line(string Product, int Count);

internal sealed class Basket
{
    public string Owner { get; set; } = "";

    public List<Line> Lines { get; set; } = [];

    public (int Day, double Share) Part;
}

[GenerateSerializer]
internal sealed class Known
{
    [Id(0)]
    public string Name { get; set; } = "";

    [Id(1)]
    public int Number { get; set; }
}

/// <summary>The same members as <see cref="Known"/>, without a codec: a type before it got one, or after it lost it.</summary>
internal sealed class Unknown
{
    public string Name { get; set; } = "";

    public int Number { get; set; }
}

internal sealed class WithHidden
{
    private readonly List<string> _notes = [];

    public string Name { get; set; } = "";

    public IReadOnlyList<string> Notes => _notes;
}

internal sealed class WithoutSetter
{
    public string Name { get; } = "fixed";
}

internal sealed class WithParameter(string name)
{
    public string Name { get; } = name;
}

internal sealed class WithCache
{
    [JsonIgnore]
    private string? _shown;

    public string Name { get; set; } = "";

    [JsonIgnore]
    public string Shown => _shown ??= Name.ToUpperInvariant();

    public event EventHandler? Changed;

    public void Announce() => Changed?.Invoke(this, EventArgs.Empty);
}

internal abstract class Shape
{
    public string Colour { get; set; } = "";
}

internal sealed class Circle : Shape
{
    public int Radius { get; set; }
}

internal class Animal
{
    public string Name { get; set; } = "";
}

internal sealed class Dog : Animal
{
    public int Tricks { get; set; }
}

[JsonDerivedType(typeof(Square), "square")]
internal abstract class Figure;

internal sealed class Square : Figure
{
    public int Side { get; set; }
}

[JsonConverter(typeof(JsonStringEnumConverter<Colour>))]
internal enum Colour
{
    Red,
    Blue,
}

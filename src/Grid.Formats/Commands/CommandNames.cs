using System.Numerics;
using System.Text;

namespace Grid.Formats.Commands;

/// <summary>Finds commands by the bytes of their names, in any case. Immutable.</summary>
/// <remarks>Every command is looked up at least once, and a dictionary of strings would have to convert the name first.</remarks>
/// <typeparam name="T">The type of the commands.</typeparam>
internal sealed class CommandNames<T>
    where T : class
{
    private const int SlotsPerCommand = 4;

    private readonly (byte[]? Name, T? Command)[] _slots;

    /// <param name="commands">The commands.</param>
    /// <param name="nameOf">Returns the ASCII name of a command.</param>
    /// <exception cref="ArgumentException">Two commands have the same name.</exception>
    public CommandNames(IEnumerable<T> commands, Func<T, string> nameOf)
    {
        All = [.. commands];
        _slots = new (byte[]?, T?)[BitOperations.RoundUpToPowerOf2((uint)(SlotsPerCommand * All.Count) + 1)];
        foreach (T command in All)
        {
            byte[] name = Encoding.ASCII.GetBytes(nameOf(command).ToUpperInvariant());
            ref (byte[]? Name, T? Command) slot = ref _slots[SlotOf(name)];
            slot = slot.Name is null ? (name, command) : throw new ArgumentException($"Two commands are named {nameOf(command)}.", nameof(commands));
        }
    }

    /// <summary>The commands in their original order.</summary>
    public IReadOnlyList<T> All { get; }

    /// <summary>Returns the command with a name, or null.</summary>
    public T? Find(ReadOnlySpan<byte> name) => _slots[SlotOf(name)].Command;

    private static int ToUpper(byte letter) => (uint)(letter - 'a') <= 'z' - 'a' ? letter - ('a' - 'A') : letter;

    private static bool Matches(ReadOnlySpan<byte> name, byte[] upper)
    {
        if (name.Length != upper.Length)
            return false;
        for (int i = 0; i < name.Length; i++)
        {
            if (ToUpper(name[i]) != upper[i])
                return false;
        }

        return true;
    }

    /// <summary>Hashes the length and four letters, which distinguish nearly all names.</summary>
    private static uint Hash(ReadOnlySpan<byte> name)
    {
        const uint AnyCase = 0x2020_2020, Multiplier = 0x9E37_79B1;
        uint letters = name.Length < 2 ? 0 : (uint)(name[0] | (name[name.Length / 2] << 8) | (name[^2] << 16) | (name[^1] << 24));
        return (((letters | AnyCase) + ((uint)name.Length << 5)) * Multiplier) >> 16;
    }

    /// <summary>Returns the slot that has a name, or the empty one where it belongs.</summary>
    private int SlotOf(ReadOnlySpan<byte> name)
    {
        int mask = _slots.Length - 1, slot = (int)Hash(name) & mask;
        while (_slots[slot].Name is { } other && !Matches(name, other))
            slot = (slot + 1) & mask;
        return slot;
    }
}

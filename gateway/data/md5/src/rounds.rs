//! The 64 steps of MD5, shared by all kernels.
//!
//! A step computes `a = b + rotate(a + constant + word + mix(b, c, d))`, where `b` is the result of the previous
//! step. The speed of a stream depends on the number of instructions between one `b` and the next. Each step
//! therefore adds everything that does not depend on `b` first.
//!
//! A kernel is a module that calls `define_advance!` and provides these items:
//!
//! - `Vector` holds one 32-bit word for each of `WIDTH` streams. `from_array` and `to_array` convert it.
//! - `load_words` prepares one block of each stream, and `word` returns word `i` of those blocks.
//! - `splat`, `add`, `xor` and `rotate::<LEFT, RIGHT>` work on each lane. `RIGHT` is `32 - LEFT`.
//! - `add_f`, `add_g`, `add_h` and `add_i` add the mixing function of a round to a sum. `add_h` also gets `c ^ d`.
//!   A kernel that uses this value must update it for the next step.
//! - `barrier` returns its argument through an empty `asm!`. Without it, LLVM reorders the additions and moves
//!   the constant to the end of the dependency chain.

/// One step in every group. The groups are independent, so the processor overlaps them.
macro_rules! step {
    ($mix:ident $(($carry:ident))?, $words:ident, $index:expr, $i:expr, $left:literal, $a:ident $b:ident $c:ident $d:ident) => {
        let constant = splat(const { $crate::K[$i] });
        for group in 0..GROUPS {
            let input = word(&$words[group], const { ($index.0 * $i + $index.1) % 16 });
            let sum = barrier(add(add($a[group], constant), input));
            let sum = $mix(sum, $b[group], $c[group], $d[group] $(, &mut $carry[group])?);
            $a[group] = add($b[group], rotate::<$left, { 32 - $left }>(sum));
        }
    };
}

/// The 16 steps from `$first` on. Step `i` reads word `($index.0 * i + $index.1) % 16`.
macro_rules! round {
    ($mix:ident $(($carry:ident))?, $words:ident, $index:expr, $first:literal, $left:tt, $state:tt) => {
        round!(@four $mix $(($carry))?, $words, $index, $first, $left, $state);
        round!(@four $mix $(($carry))?, $words, $index, $first + 4, $left, $state);
        round!(@four $mix $(($carry))?, $words, $index, $first + 8, $left, $state);
        round!(@four $mix $(($carry))?, $words, $index, $first + 12, $left, $state);
    };
    (@four $mix:ident $(($carry:ident))?, $words:ident, $index:expr, $i:expr,
        [$r0:literal, $r1:literal, $r2:literal, $r3:literal], [$a:ident, $b:ident, $c:ident, $d:ident]) => {
        step!($mix $(($carry))?, $words, $index, $i, $r0, $a $b $c $d);
        step!($mix $(($carry))?, $words, $index, $i + 1, $r1, $d $a $b $c);
        step!($mix $(($carry))?, $words, $index, $i + 2, $r2, $c $d $a $b);
        step!($mix $(($carry))?, $words, $index, $i + 3, $r3, $b $c $d $a);
    };
}

/// Defines a kernel's `advance` function, with the given attributes.
macro_rules! define_advance {
    ($(#[$attribute:meta])*) => {
        /// Advances 1 to `GROUPS * WIDTH` streams of equal length, as `GROUPS` interleaved groups.
        $(#[$attribute])*
        pub fn advance<const GROUPS: usize>(lanes: &mut [$crate::Lane<'_>]) {
            assert!((1..=GROUPS * WIDTH).contains(&lanes.len()), "the streams fit the kernel");
            // Unused lanes hash the first stream again, and their result is discarded.
            let first = lanes[0].blocks.as_chunks::<{ $crate::BLOCK }>().0;
            let mut streams = [[first; WIDTH]; GROUPS];
            let mut states = [[[0; WIDTH]; GROUPS]; 4];
            for (l, lane) in lanes.iter().enumerate() {
                streams[l / WIDTH][l % WIDTH] = &lane.blocks.as_chunks().0[..first.len()];
                for (state, word) in states.iter_mut().zip(*lane.state) {
                    state[l / WIDTH][l % WIDTH] = word;
                }
            }
            let mut vectors = [[splat(0); GROUPS]; 4];
            for (vector, state) in vectors.as_flattened_mut().iter_mut().zip(states.as_flattened()) {
                *vector = from_array(*state);
            }
            for at in 0..first.len() {
                // A closure with target features would not be inlined into `array::from_fn`.
                let mut words = [load_words(&streams[0], at); GROUPS];
                for group in 1..GROUPS {
                    words[group] = load_words(&streams[group], at);
                }
                let [mut a, mut b, mut c, mut d] = vectors;
                round!(add_f, words, (1, 0), 0, [7, 12, 17, 22], [a, b, c, d]);
                round!(add_g, words, (5, 1), 16, [5, 9, 14, 20], [a, b, c, d]);
                let mut c_xor_d = c;
                for group in 0..GROUPS {
                    c_xor_d[group] = xor(c[group], d[group]);
                }
                round!(add_h(c_xor_d), words, (3, 5), 32, [4, 11, 16, 23], [a, b, c, d]);
                round!(add_i, words, (7, 0), 48, [6, 10, 15, 21], [a, b, c, d]);
                for group in 0..GROUPS {
                    vectors[0][group] = add(vectors[0][group], a[group]);
                    vectors[1][group] = add(vectors[1][group], b[group]);
                    vectors[2][group] = add(vectors[2][group], c[group]);
                    vectors[3][group] = add(vectors[3][group], d[group]);
                }
            }
            for (state, vector) in states.as_flattened_mut().iter_mut().zip(vectors.as_flattened()) {
                *state = to_array(*vector);
            }
            for (l, lane) in lanes.iter_mut().enumerate() {
                *lane.state = std::array::from_fn(|i| states[i][l / WIDTH][l % WIDTH]);
            }
        }
    };
}
